// Nashorn's `Java` object and packages, and the fixed list of the JDK's classes that they lead to.
/** @import { Dynamic, Methods } from "./types" */
/** @typedef {{statics?: Methods, fields?: Record<string, unknown>, construct?: Methods[string], has?: (value: unknown) => boolean}} Class */

const { dataOf, isA, itemsOf, javaObject, own, stream, unsupported, variadic } = require("./object.cjs");

const collections = () => require("./collections.cjs");
const maps = () => require("./map.cjs");
const strings = () => require("./string.cjs");

/** The argument of a constructor is a collection to copy, or a capacity. @type {(from: unknown) => boolean} */
const isCopy = (from) => from !== undefined && typeof from !== "number";
/** Java's variable arguments, which may be one array. @type {(args: unknown[]) => unknown[]} */
const spread = (args) => (args.length === 1 && (Array.isArray(args[0]) || isA(args[0], "Array")) ? itemsOf(args[0]) : args);

/** @type {() => Class} */
const listClass = () => ({ construct: (from) => collections().list(isCopy(from) ? itemsOf(from) : []) });
/** @type {(order: import("./map.cjs").Order) => Class} */
const setClass = (order) => ({ construct: (from) => maps().set(isCopy(from) ? itemsOf(from) : [], order) });
/** @type {(order: import("./map.cjs").Order) => Class} */
const mapClass = (order) => ({
  construct(from) {
    if (typeof from === "function") unsupported("A map with a comparator");
    return maps().map(isCopy(from) ? maps().entriesOf(from) : [], { order });
  },
});
/** @type {(name: string, parse: Methods[string]) => Class} */
const boxedClass = (name, parse) => ({ statics: { [name]: parse, valueOf: parse, toString: String } });
/** @type {() => Class} */
const exceptionClass = () => ({ construct: (message) => new Error(message) });

/** @type {Record<string, () => Class>} */
const CLASSES = {
  "java.util.ArrayList": listClass,
  "java.util.LinkedList": listClass,
  "java.util.HashSet": () => setClass("hash"),
  "java.util.LinkedHashSet": () => setClass("insertion"),
  "java.util.TreeSet": () => setClass("natural"),
  "java.util.HashMap": () => mapClass("hash"),
  "java.util.LinkedHashMap": () => mapClass("insertion"),
  "java.util.TreeMap": () => mapClass("natural"),
  "java.util.Collection": () => ({ has: (value) => isA(value, "Collection") }),
  "java.util.Map": () => ({ has: (value) => isA(value, "Map") }),
  "java.util.List": () => ({
    has: (value) => isA(value, "List"),
    statics: { of: variadic((...items) => collections().view(spread(items))) },
  }),
  "java.util.Set": () => ({
    has: (value) => isA(value, "Set"),
    statics: { of: variadic((...items) => maps().set(spread(items))) },
  }),
  "java.util.Arrays": () => ({
    statics: {
      asList: variadic((...items) => collections().list(spread(items))),
      stream: (items) => stream(itemsOf(items)),
    },
  }),
  "java.util.Collections": () => ({
    statics: {
      emptyList: () => collections().view([]),
      emptySet: () => maps().set([]),
      emptyMap: () => maps().ofStrings({}),
      singletonList: (item) => collections().view([item]),
      singleton: (item) => maps().set([item]),
      sort: (list, comparator) => list.sort(comparator),
    },
  }),
  "java.util.Optional": () => ({ statics: { ofNullable: require("./stream.cjs").optional } }),
  "java.util.stream.Collectors": () => ({ statics: require("./stream.cjs").collectors }),
  "java.util.stream.Stream": () => ({
    statics: {
      of: variadic((...items) => stream(spread(items))),
      empty: () => stream([]),
      concat: (first, second) => stream([...dataOf(first, "Stream"), ...dataOf(second, "Stream")]),
    },
  }),
  "java.lang.String": () => ({
    has: (value) => typeof value === "string",
    statics: {
      valueOf: String,
      format: variadic(strings().format),
      join: variadic((separator, ...parts) =>
        (isA(parts[0], "Collection") ? itemsOf(parts[0]) : spread(parts)).map(String).join(separator)),
    },
  }),
  "java.lang.Integer": () => boxedClass("parseInt", (text) => strings().parseInteger(text, 32)),
  "java.lang.Long": () => boxedClass("parseLong", (text) => strings().parseInteger(text, 64)),
  "java.lang.Double": () => boxedClass("parseDouble", strings().parseDouble),
  "java.lang.Boolean": () => ({
    ...boxedClass("parseBoolean", (text) => String(text).toLowerCase() === "true"),
    fields: { TRUE: true, FALSE: false },
  }),
  "java.lang.System": () => {
    const out = javaObject("PrintStream", { println: require("./log.cjs").print });
    return { statics: { currentTimeMillis: Date.now }, fields: { out, err: out } };
  },
  "java.lang.Exception": exceptionClass,
  "java.lang.RuntimeException": exceptionClass,
};

/** @type {(name: string) => Dynamic} */
function type(name) {
  const define = own(CLASSES, name) ?? own(require("./keycloak-classes.cjs"), name) ?? unsupported(`The class ${name}`);
  const { statics, fields = {}, construct, has } = define();
  /** @param {unknown[]} args */
  function target(...args) {
    return construct && args.length <= construct.length ? construct(...args) : unsupported(`This constructor of ${name}`);
  }
  Object.defineProperty(target, Symbol.hasInstance, { value: has ?? (() => unsupported(`instanceof ${name}`)) });
  const read = (/** @type {string} */ key) => (key === "prototype" ? target.prototype : own(fields, key));
  return javaObject(name, { ...statics }, { read }, target);
}

/** @type {(path: string) => Dynamic} */
const javaPackage = (path) =>
  new Proxy({}, {
    get(_, key) {
      if (typeof key === "symbol") return unsupported(`The package ${path} as a value`);
      return (/^[A-Z]/.test(key) ? type : javaPackage)(path ? `${path}.${key}` : key);
    },
  });

const Java = javaObject("Java", {
  type: (name) => type(name.replace("$", ".")),
  from: (items) => (items === null ? null : itemsOf(items)),
  to(items, target) {
    const name = String(target ?? "java.lang.Object[]");
    if (items === null) return null;
    if (name === "java.util.List" || name === "java.util.Collection") return collections().list(itemsOf(items));
    if (name === "java.lang.Object[]") return collections().array(itemsOf(items));
    if (name !== "java.lang.String[]") return unsupported(`Java.to with ${name}`);
    return collections().array(itemsOf(items).map((item) => (item === null ? null : String(item))));
  },
  asJSONCompatible: (value) => value,
});

module.exports = { Java, javaPackage };
