// The methods of `java.lang.String`, which Nashorn offers on every string, and Java's parsing of numbers.
/** @import { Dynamic } from "./types" */

const { own, unsupported } = require("./object.cjs");

/**
 * Compiles a Java pattern, unless it has a part that JavaScript would read differently.
 * @type {(pattern: string, flags: string, isWhole?: boolean) => RegExp}
 */
function compile(pattern, flags, isWhole) {
  const [prefix = "", inline = ""] = /^\(\?([is]+)\)/.exec(pattern) ?? [];
  const body = pattern.slice(prefix.length);
  const rest = body.replace(/\\(?:[^A-Za-z]|[bBdDfnrsStuwW]|x(?!\{))/g, "_");
  if (/\\|\[\^?\]|\[[^\]]*(?:\[|&&)/.test(rest)) unsupported(`The pattern ${pattern}`);
  try {
    return new RegExp(isWhole ? `^(?:${body})$` : body, flags + inline);
  } catch {
    return unsupported(`The pattern ${pattern}`);
  }
}

/** @type {(text: string, pattern: string | RegExp, replacement: string, flags: string) => string} */
function replace(text, pattern, replacement, flags) {
  if (typeof pattern !== "string") return unsupported("A RegExp in place of a Java pattern");
  const translated = String(replacement).replace(/\\(.)|\$(?![1-9])(0?)/g, (_, escaped, zero) => {
    if (escaped) return escaped === "$" ? "$$" : escaped;
    return zero ? "$&" : unsupported(`The replacement ${replacement}`);
  });
  return text.replace(compile(pattern, flags), translated);
}

/** @type {(text: string, other: string) => number} */
function compareTo(text, other) {
  for (let at = 0; at < Math.min(text.length, other.length); at++) {
    if (text[at] !== other[at]) return text.charCodeAt(at) - other.charCodeAt(at);
  }
  return text.length - other.length;
}

/** Java ignores case character by character, through upper case. @type {(text: string) => string} */
const fold = (text) =>
  Array.from(text, (one) => {
    const upper = one.toUpperCase();
    return (upper.length === one.length ? upper : one).toLowerCase().slice(0, one.length);
  }).join("");

/** @type {Record<string, (text: string, ...args: Dynamic[]) => unknown>} */
const METHODS = {
  compareTo,
  compareToIgnoreCase: (text, other) => compareTo(fold(text), fold(other)),
  contains: (text, part) => text.includes(part.toString()),
  contentEquals: (text, other) => text === other.toString(),
  equals: (text, other) => text === other,
  equalsIgnoreCase: (text, other) => other != null && fold(text) === fold(String(other)),
  hashCode: (text) => require("./map.cjs").hashCode(text),
  isBlank: (text) => text.trim() === "",
  isEmpty: (text) => text === "",
  matches: (text, pattern) => compile(pattern.toString(), "", true).test(text),
  replaceAll: (text, pattern, replacement) => replace(text, pattern, replacement, "g"),
  replaceFirst: (text, pattern, replacement) => replace(text, pattern, replacement, ""),
  strip: (text) => text.trim(),
  stripLeading: (text) => text.trimStart(),
  stripTrailing: (text) => text.trimEnd(),
};

/** @type {(name: string) => (this: string, ...args: unknown[]) => unknown} */
function method(name) {
  const implementation = own(METHODS, name) ?? unsupported(`String.${name}`);
  return function (...args) {
    return implementation(String(this), ...args);
  };
}

/** @type {(text: string, bits: number) => number} */
function parseInteger(text, bits) {
  const [value, bound] = [/^[+-]?\d+$/.test(text) ? Number(text) : NaN, 2 ** (bits - 1)];
  if (!(value >= -bound && value < bound)) throw new RangeError(`not an integer of ${bits} bits: ${text}`);
  return Number.isSafeInteger(value) ? value : unsupported("An integer of more than 53 bits");
}

/** @type {(text: string) => number} */
function parseDouble(text) {
  if (!/^\s*[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?\s*$/i.test(text)) throw new RangeError(`not a number: ${text}`);
  return Number(text);
}

/** `String.format` with `%s`, `%d` and `%%`. @type {(template: string, ...args: unknown[]) => string} */
const format = (template, ...args) =>
  template.replace(/%.?/g, (field) => {
    if (field === "%%") return "%";
    return /%[sd]/.test(field) && args.length > 0 ? String(args.shift()) : unsupported(`The format ${template}`);
  });

module.exports = { format, method, parseDouble, parseInteger };
