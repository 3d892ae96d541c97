// Translates Java's regular expressions into JavaScript's, which reads some of the same text differently.
// Only what is understood here is passed on, and the flags `i` and `s` are applied here. Anything else refuses the pattern.

const { own, unsupported } = require("./object.cjs");

/** The patterns with which scripts strip accents after `Normalizer.normalize`. @type {Record<string, string>} */
const IDIOMS = {
  "\\p{M}": "\\p{M}",
  "\\p{M}+": "\\p{M}+",
  "\\p{InCombiningDiacriticalMarks}": "[\\u0300-\\u036f]",
  "\\p{InCombiningDiacriticalMarks}+": "[\\u0300-\\u036f]+",
  "[^\\p{ASCII}]": "[^\\0-\\x7f]",
};

/** The predefined classes, as they are written inside brackets. Java's `\s` is ASCII only. @type {Record<string, string>} */
const CLASSES = { d: "\\d", D: "\\D", w: "\\w", W: "\\W", s: "\\t-\\r ", S: "\\0-\\x08\\x0e-\\x1f!-\\u{10ffff}" };
/** @type {Record<string, number>} */
const CONTROLS = { f: 12, n: 10, r: 13, t: 9 };

// Java counts the combining marks after a letter or digit as part of a word.
const MARKED = "[\\p{L}\\p{Nd}]\\p{Mn}+";
const AFTER_WORD = `(?<=\\w|${MARKED})`;
const BEFORE_WORD = `(?=\\w|\\p{Mn}(?<=${MARKED}))`;
const WORD_BOUNDARY = `(?:${AFTER_WORD}(?!${BEFORE_WORD})|(?!${AFTER_WORD})${BEFORE_WORD})`;

/** @type {Record<string, string>} */
const ANCHORS = {
  "^": "^",
  // Java's also matches before a final line terminator.
  $: "(?=(?:\\r\\n|(?<!\\r)\\n|[\\r\\x85\\u2028\\u2029])?$)",
  "\\b": WORD_BOUNDARY,
  "\\B": `(?!${WORD_BOUNDARY})`,
};

/** @type {(point: number) => string} */
const escaped = (point) => `\\u{${point.toString(16)}}`;

/** Translates one pattern from left to right. Its methods throw a `SyntaxError` for what they do not understand. */
class Translator {
  /** The letters of the flags that are on. */
  flags = "";
  /** The open groups, each with the flags before it. Only capturing ones have a number above 0. */
  groups = /** @type {{ flags: string, number: number }[]} */ ([]);
  groupCount = 0;
  /** The groups that have certainly matched. A reference to any other fails in Java, but matches nothing in JavaScript. */
  matchedGroups = /** @type {number[]} */ ([]);

  /** @param {string} pattern */
  constructor(pattern) {
    this.pattern = pattern;
    this.position = 0;
  }

  /** Returns what a sticky expression matches at the position. @param {RegExp} expected */
  sees(expected) {
    expected.lastIndex = this.position;
    return expected.exec(this.pattern);
  }

  /** Like `sees`, and moves past the match. @param {RegExp} expected */
  eat(expected) {
    const match = this.sees(expected);
    if (match) this.position += match[0].length;
    return match;
  }

  translate() {
    let source = "";
    while (this.position < this.pattern.length) source += this.part();
    return source;
  }

  /** @returns {string} */
  part() {
    if (this.eat(/\(/y)) return this.openGroup();
    if (this.eat(/\|/y)) {
      if (this.groups.length === 0) this.matchedGroups = [];
      return "|";
    }
    const atom = this.atom();
    const [quantifier = ""] = this.eat(/(?:[?*+]|\{\d+(?:,\d*)?\})\??/y) ?? [];
    return atom + quantifier;
  }

  /** @returns {string} */
  atom() {
    // Nothing precedes it that could be repeated. This also refuses possessive quantifiers.
    if (this.sees(/[?*+{]/y)) throw new SyntaxError();
    if (this.eat(/\)/y)) return this.closeGroup();
    if (this.eat(/\[/y)) return this.bracketed();
    if (this.eat(/\./y)) return this.flags.includes("s") ? "[^]" : "[^\\n\\r\\x85\\u2028\\u2029]";

    const anchor = this.eat(/(?:[$^]|\\[bB](?!\{))/y);
    if (anchor) return ANCHORS[anchor[0]];

    const reference = this.eat(/\\([1-9])(?!\d)/y);
    if (reference) {
      if (this.flags.includes("i") || !this.matchedGroups.includes(Number(reference[1]))) throw new SyntaxError();
      return reference[0];
    }

    const item = this.item();
    return `[${typeof item === "string" ? item : this.range(item, item)}]`;
  }

  /** Reads what follows a `(`. */
  openGroup() {
    const flags = this.flags;
    const change = this.eat(/\?([is]*)(?:-([is]*))?([:)])/y);
    if (change) {
      const [, on, off = "", end] = change;
      this.flags = ["i", "s"].filter((flag) => (flags + on).includes(flag) && !off.includes(flag)).join("");
      if (end === ")") return "";
      this.groups.push({ flags, number: 0 });
      return "(?:";
    }

    const lookAround = this.eat(/\?<?[=!]/y);
    if (lookAround) {
      this.groups.push({ flags, number: 0 });
      return `(${lookAround[0]}`;
    }

    const [name = ""] = this.eat(/\?<[A-Za-z][A-Za-z0-9]*>/y) ?? [];
    this.groupCount += 1;
    this.groups.push({ flags, number: this.groupCount });
    return `(${name}`;
  }

  closeGroup() {
    const group = this.groups.pop();
    if (!group) throw new SyntaxError();
    this.flags = group.flags;

    const isOptional = this.sees(/(?:[?*]|\{0)/y);
    if (this.groups.length === 0 && !isOptional) this.matchedGroups.push(group.number);
    return ")";
  }

  /** Reads a class after its `[`. A `]` in the first place stands for itself. */
  bracketed() {
    let source = this.eat(/\^/y) ? "[^" : "[";
    do {
      const start = this.classItem();
      if (typeof start === "string") {
        source += start;
        continue;
      }
      const end = this.eat(/-(?!\])/y) ? this.classItem() : start;
      if (typeof end === "string") throw new SyntaxError();
      source += this.range(start, end);
    } while (!this.eat(/\]/y));
    return `${source}]`;
  }

  classItem() {
    // Java nests and intersects classes. Its `[[:alpha:]]` is the characters `:`, `a`, `l`, `p` and `h`.
    if (this.sees(/(?:\[|&&)/y)) throw new SyntaxError();
    return this.item();
  }

  /** Reads a character and returns its code point, or reads a predefined class. @returns {number | string} */
  item() {
    const units = this.eat(/\\u([Dd][89ABab][\dA-Fa-f]{2})\\u([Dd][C-Fc-f][\dA-Fa-f]{2})/y);
    if (units) return Number(String.fromCharCode(parseInt(units[1], 16), parseInt(units[2], 16)).codePointAt(0));

    const hex = this.eat(/\\(?:x([\dA-Fa-f]{2})|u([\dA-Fa-f]{4}))/y);
    if (hex) return parseInt(hex[1] ?? hex[2], 16);

    const character = this.eat(/(?:\\([^A-Za-z0-9])|([^\\]))/uy);
    if (character) return Number((character[1] ?? character[2]).codePointAt(0));

    const [, letter = ""] = this.eat(/\\(\w)/y) ?? [];
    const known = own(CLASSES, letter) ?? own(CONTROLS, letter);
    if (known === undefined) throw new SyntaxError();
    return known;
  }

  /**
   * Writes a range of a class, under the flag `i` with the other case of its ASCII letters.
   * @param {number} start
   * @param {number} end
   */
  range(start, end) {
    let source = `${escaped(start)}-${escaped(end)}`;
    if (!this.flags.includes("i")) return source;

    const caseBit = 0x20;
    for (const letters of ["AZ", "az"]) {
      const from = Math.max(start, letters.charCodeAt(0));
      const to = Math.min(end, letters.charCodeAt(1));
      if (from <= to) source += `${escaped(from ^ caseBit)}-${escaped(to ^ caseBit)}`;
    }
    return source;
  }
}

/** The latest translations, because a script may use a pattern for each of many groups. @type {Map<string, string>} */
const translations = new Map();
const MAX_TRANSLATIONS = 16;

/** @type {(pattern: string) => string} */
function translate(pattern) {
  const known = own(IDIOMS, pattern) ?? translations.get(pattern);
  if (known !== undefined) return known;

  const source = new Translator(pattern).translate();
  if (translations.size === MAX_TRANSLATIONS) translations.clear();
  translations.set(pattern, source);
  return source;
}

/**
 * Compiles a Java pattern with JavaScript's flag `g` or `y`, or fails the call if it is invalid or not supported.
 * @type {(pattern: string, flags: string, isWhole?: boolean) => RegExp}
 */
function compile(pattern, flags, isWhole) {
  try {
    const source = translate(String(pattern));
    return new RegExp(isWhole ? `^(?:${source})$` : source, `${flags}u`);
  } catch {
    return unsupported(`The pattern ${pattern}`);
  }
}

module.exports = { compile };
