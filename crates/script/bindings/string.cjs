// The methods of `java.lang.String`, which Nashorn offers on every string.
/** @import { Dynamic } from "./types" */

const { own, unsupported } = require("./object.cjs");

/** Most scripts use no pattern, so its translator is loaded on demand. @type {typeof import("./pattern.cjs").compile} */
const compile = (pattern, flags, isWhole) => require("./pattern.cjs").compile(pattern, flags, isWhole);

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
  formatted: (text, ...args) => require("./format.cjs").format(text, ...args),
  getBytes(text, charset) {
    const { byteArray, encode } = require("./bytes.cjs");
    return byteArray(encode(text, charset));
  },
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

module.exports = { method, replace };
