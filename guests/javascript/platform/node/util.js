// node:util: the package `util`, and what Node has added since. `inspect` and `format` come from another package, which
// has Node's own code.
import util from "util";

import { isProxy } from "../../engine/proxies.js";

const CUSTOM = Symbol.for("nodejs.util.promisify.custom");

let loaded;

/**
 * Returns the package with `inspect` and `format`. We load it at its first use, because it's large, and many libraries
 * import those functions without calling them.
 */
function formatter() {
  if (loaded) return loaded;
  // The package reads all of the language's globals while it loads, and would throw because QuickJS lacks `Atomics`.
  globalThis.Atomics = {};
  // The package finds a value's class with `getOwnPropertyDescriptor`, and ignores getters. But our runtime has made
  // `Function.prototype.constructor` a getter (see ../../engine/async-functions.js). The package stores the function
  // while it loads, so we give it a version that reports a plain value.
  const describe = Object.getOwnPropertyDescriptor;
  Object.getOwnPropertyDescriptor = (object, key) =>
    object === Function.prototype && key === "constructor" ? { value: Function } : describe(object, key);

  loaded = require("node-inspect-extracted");
  delete globalThis.Atomics;
  Object.getOwnPropertyDescriptor = describe;
  return loaded;
}

function inspectWithDefaults(...values) {
  formatter().inspect.defaultOptions = inspect.defaultOptions;
  return formatter().inspect(...values);
}

const inspect = Object.assign(inspectWithDefaults, {
  custom: Symbol.for("nodejs.util.inspect.custom"),
  defaultOptions: {},
});

function promisify(original) {
  if (typeof original !== "function") throw new TypeError("promisify() takes a function");
  // `setTimeout` and `setImmediate` take their callback first, and not last, so they need their own versions.
  if (original === setTimeout || original === setImmediate)
    return require("./timers.js")[original === setTimeout ? "setTimeout" : "setImmediate"];

  function promising(...values) {
    return new Promise((resolve, reject) =>
      original.call(this, ...values, (error, value) => (error ? reject(error) : resolve(value))),
    );
  }
  return original[CUSTOM] ?? promising;
}

function inherits(child, parent) {
  child.super_ = parent;
  Object.setPrototypeOf(child.prototype, parent.prototype);
}

export default {
  ...util,
  TextDecoder,
  TextEncoder,
  inherits,
  inspect,
  promisify: Object.assign(promisify, { custom: CUSTOM }),
  debuglog: () => Object.assign(() => {}, { enabled: false }),
  format: (...values) => formatter().format(...values),
  formatWithOptions: (...values) => formatter().formatWithOptions(...values),
  stripVTControlCharacters: (text) => formatter().stripVTControlCharacters(text),
  isDeepStrictEqual: (a, b) => require("assert/build/internal/util/comparisons.js").isDeepStrictEqual(a, b),
  types: {
    ...util.types,
    isProxy,
    isKeyObject: (value) => value?.[Symbol.toStringTag] === "KeyObject",
    isCryptoKey: (value) => value?.[Symbol.toStringTag] === "CryptoKey",
  },
};
