// Java's `Map` and `Set`.
/** @import { Dynamic, Lists, Methods, Strings } from "./types" */
/** @typedef {"hash" | "insertion" | "natural"} Order */

const { dataOf, isA, itemsOf, javaObject, traitsOf, unsupported } = require("./object.cjs");
const { compare, equal, iterator, list, readers, removers, view } = require("./collections.cjs");

/** The value of a secret. Reading it fails the call. */
const WITHHELD = Symbol();

/** @type {(text: string) => number} */
function hashCode(text) {
  let hash = 0;
  for (let at = 0; at < text.length; at++) hash = (Math.imul(hash, 31) + text.charCodeAt(at)) | 0;
  return hash;
}

/**
 * Strings follow the buckets of a `HashMap` that has grown from its default size, so that joined values agree.
 * @type {(table: Map<unknown, unknown>, order: Order) => Dynamic[]}
 */
function keysOf(table, order) {
  const keys = [...table.keys()];
  if (order === "natural") return keys.sort(compare);
  if (order === "insertion" || !keys.every((key) => typeof key === "string")) return keys;
  let buckets = 16;
  while (keys.length > buckets * 0.75) buckets *= 2;
  const placed = keys.map((key) => {
    const hash = hashCode(key);
    return { key, bucket: (hash ^ (hash >>> 16)) & (buckets - 1) };
  });
  return placed.sort((a, b) => a.bucket - b.bucket).map(({ key }) => key);
}

/** Finds the stored key that equals a collection. @type {(table: Map<unknown, unknown>, key: unknown) => unknown} */
const keyIn = (table, key) =>
  traitsOf.get(key)?.items ? ([...table.keys()].find((other) => equal(key, other)) ?? key) : key;

/** @type {(table: Map<unknown, unknown>, order: Order, access: "read" | "remove" | "add") => Dynamic} */
function keySet(table, order, access) {
  const items = () => keysOf(table, order);
  const remove = (/** @type {unknown} */ item) => table.delete(keyIn(table, item));
  const add = (/** @type {unknown} */ item) => table.size < table.set(keyIn(table, item), true).size;
  const removing = {
    ...removers((test) => items().filter((item) => test(item) && remove(item)).length > 0),
    remove,
    iterator: () => iterator(items(), remove),
  };
  return javaObject("Set", {
    ...readers(items),
    ...(access === "read" ? {} : removing),
    ...(access === "add" ? { add, addAll: (other) => itemsOf(other).filter(add).length > 0 } : {}),
    size: () => table.size,
    contains: (item) => table.has(keyIn(table, item)),
    equals: (other) => isA(other, "Set") && other.size() === table.size && other.containsAll(items()),
  }, {
    types: ["Set", "Collection"],
    items,
    plain: items,
    read: (key) => (key === "length" ? table.size : undefined),
  });
}

/** @type {(items: unknown[], order?: Order) => Dynamic} */
function set(items, order = "hash") {
  const self = keySet(new Map(), order, "add");
  self.addAll(items);
  return self;
}

/** @type {(get: Methods[string], put: Methods[string], remove: Methods[string]) => Methods} */
function writers(get, put, remove) {
  /** @type {(key: unknown, value: unknown) => unknown} */
  function store(key, value) {
    if (value == null) remove(key);
    else put(key, value);
    return value;
  }
  return {
    put,
    remove,
    putAll: (other) => entriesOf(other).forEach(([key, value]) => put(key, value)),
    putIfAbsent: (key, value) => get(key) ?? put(key, value),
    replace: (key, value) => (get(key) === undefined ? null : put(key, value)),
    compute: (key, make) => store(key, make(key, get(key) ?? null)),
    computeIfAbsent: (key, make) => get(key) ?? store(key, make(key)),
    computeIfPresent: (key, make) => (get(key) == null ? null : store(key, make(key, get(key)))),
    merge: (key, value, combine) => store(key, get(key) == null ? value : combine(get(key), value)),
  };
}

/**
 * @param {[unknown, unknown][]} initial
 * @param {{order?: Order, isReadOnly?: boolean, normalize?: (key: string) => string, methods?: Methods}} options
 * @returns {Dynamic}
 */
function map(initial, { order = "hash", isReadOnly, normalize, methods } = {}) {
  const table = new Map(initial);
  const find = (/** @type {Dynamic} */ key) => normalize?.(key) ?? keyIn(table, key);
  const get = (/** @type {unknown} */ key) => {
    const value = table.get(find(key));
    return value === WITHHELD ? unsupported(`The secret ${key}`) : value;
  };
  /** Returns the previous value. @type {(key: unknown, change: (key: unknown) => unknown) => unknown} */
  function update(key, change) {
    const previous = isReadOnly ? unsupported("Changing this map") : get(key);
    change(find(key));
    return previous;
  }
  /** @type {(key: unknown, value: unknown) => unknown} */
  const put = (key, value) => update(key, (found) => table.set(found, value ?? null));
  const remove = (/** @type {unknown} */ key) => update(key, (found) => table.delete(found));
  const keys = () => keysOf(table, order);
  const entries = () => keys().map((key) => [key, get(key)]);
  const entry = (/** @type {unknown} */ key) =>
    javaObject("Entry", {
      getKey: () => key,
      getValue: () => get(key),
      setValue: (value) => put(key, value),
      toString: () => `${key}=${get(key)}`,
    });
  return javaObject("Map", {
    ...writers(get, put, remove),
    get,
    getOrDefault: (key, fallback) => (table.has(find(key)) ? get(key) : fallback),
    containsKey: (key) => table.has(find(key)),
    containsValue: (value) => keys().some((key) => equal(get(key), value)),
    size: () => table.size,
    isEmpty: () => table.size === 0,
    keySet: () => keySet(table, order, isReadOnly ? "read" : "remove"),
    values: () => view(keys().map(get)),
    entrySet: () => view(keys().map(entry)),
    forEach: (action) => keys().forEach((key) => action(key, get(key))),
    replaceAll: (make) => keys().forEach((key) => put(key, make(key, get(key)))),
    clear: () => keys().forEach(remove),
    equals: (other) =>
      isA(other, "Map") && other.size() === table.size && keys().every((key) => equal(get(key), other.get(key))),
    toString: () => `{${keys().map(entry).join(", ")}}`,
    ...methods,
  }, {
    types: ["Map"],
    data: entries,
    items: () => keys().map(get),
    keys: () => keys().map(String),
    read: (key) => get(/^\d+$/.test(key) && !table.has(key) && !normalize ? Number(key) : key),
    write: put,
    plain: () => Object.fromEntries(entries()),
  });
}

/** The entries of a map or of a JavaScript object. @type {(of: object) => [unknown, unknown][]} */
const entriesOf = (of) => (traitsOf.has(of) ? dataOf(of, "Map")() : Object.entries(of));

/** @type {(strings: Strings) => Dynamic} */
const ofStrings = (strings) =>
  map(Object.entries(strings).map(([name, value]) => [name, value ?? WITHHELD]), { isReadOnly: true });

/** @type {(lists: Lists) => Dynamic} */
const ofLists = (lists) =>
  map(Object.entries(lists).map(([name, values]) => [name, list(values, true)]), {
    isReadOnly: true,
    methods: { getFirst: (name) => (Object.hasOwn(lists, name) ? lists[name][0] : null) },
  });

module.exports = { WITHHELD, entriesOf, hashCode, map, ofLists, ofStrings, set };
