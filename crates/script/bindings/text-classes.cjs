// The classes for text: regular expressions, Unicode normalization and locales.
/** @import { Classes, Dynamic } from "./types" */

const { dataOf, javaObject, unsupported } = require("./object.cjs");
const { compile } = require("./pattern.cjs");
const { replace } = require("./string.cjs");
const { exception, illegalArgument, required } = require("./exception.cjs");

/** @type {Record<string, string>} */
const LOCALES = { ROOT: "", ENGLISH: "en", US: "en_US", UK: "en_GB" };
const CASE_INSENSITIVE = 2;
const DOTALL = 32;

/** @type {(name: string) => Dynamic} */
function locale(name) {
  const [language, country = ""] = name.split("_");
  return javaObject("Locale", { toString: () => name, toLanguageTag: () => name.replace("_", "-") || "und" }, {
    properties: { language, country },
    data: language,
  });
}

/** @type {(source: string, text: string) => Dynamic} */
function matcher(source, text) {
  const search = compile(source, "g");
  /** @type {RegExpExecArray?} */
  let match = null;
  let from = 0;
  /** @type {(pattern: RegExp, start: number) => boolean} */
  function run(pattern, start) {
    pattern.lastIndex = start;
    match = pattern.exec(text);
    if (!match) return false;

    // After an empty match, the next search skips a whole character. It would otherwise back up within a surrogate pair.
    const characterLength = (text.codePointAt(match.index) ?? 0) > 0xffff ? 2 : 1;
    from = match.index + (match[0].length || characterLength);
    return true;
  }
  const found = () => {
    if (!match) throw exception("java.lang.IllegalStateException", "No match found");
    return match;
  };
  return javaObject("Matcher", {
    matches: () => run(compile(source, "", true), 0),
    lookingAt: () => run(compile(source, "y"), 0),
    find: () => run(search, from),
    group(which) {
      const groups = typeof which === "string" ? (found().groups ?? {}) : found();
      return Object.hasOwn(groups, which ?? 0) ? Reflect.get(groups, which ?? 0) : illegalArgument(`No group ${which}`);
    },
    groupCount: () => (new RegExp(`${search.source}|`, "u").exec("")?.length ?? 1) - 1,
    start: () => found().index,
    end: () => found().index + found()[0].length,
    replaceAll: (replacement) => replace(text, source, replacement, "g"),
    replaceFirst: (replacement) => replace(text, source, replacement, ""),
  });
}

/** @type {(written: string, flags: number) => Dynamic} */
function pattern(written, flags) {
  if (flags & ~(CASE_INSENSITIVE | DOTALL)) unsupported(`The flags ${flags} of a pattern`);
  const inline = (flags & CASE_INSENSITIVE ? "i" : "") + (flags & DOTALL ? "s" : "");
  const source = inline ? `(?${inline})${written}` : written;
  compile(source, "");
  return javaObject("Pattern", {
    matcher: (text) => matcher(source, String(required(text))),
    pattern: () => written,
    toString: () => written,
  });
}

/** @type {Classes} */
const CLASSES = {
  "java.text.Normalizer": () => ({
    statics: { normalize: (text, form) => String(required(text)).normalize(dataOf(form, "Form")) },
  }),
  "java.text.Normalizer.Form": () => require("./enum.cjs").enumeration("Form", ["NFC", "NFD", "NFKC", "NFKD"]),
  "java.util.Locale": () => ({
    fields: Object.fromEntries(Object.entries(LOCALES).map(([field, name]) => [field, locale(name)])),
  }),
  "java.util.regex.Pattern": () => ({
    fields: { CASE_INSENSITIVE, DOTALL },
    statics: {
      compile: (source, flags) => pattern(String(required(source)), flags ?? 0),
      matches: (source, text) => matcher(source, String(required(text))).matches(),
      // Java writes `\Q…\E`, which means the same.
      quote: (text) => String(required(text)).replace(/[^\w\s]/gu, "\\$&"),
    },
  }),
};

module.exports = CLASSES;
