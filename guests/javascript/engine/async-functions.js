// The build turns `async` functions into plain ones (see ../build/lowering.js). This file hides that from code that
// asks for a function's kind, and refuses `async` functions from `eval` or `new Function`, which the build can't
// rewrite.
//
// For example, the package `async` checks a function's kind to decide whether to pass a callback or to await the
// result.

// The build doesn't rewrite code in a string, so `eval` gives us the engine's own prototypes of async functions and
// async generators.
const NATIVE_ASYNC_FUNCTION = Object.getPrototypeOf((0, eval)("(async function () {})"));
export const NATIVE_ASYNC_GENERATOR = Object.getPrototypeOf((0, eval)("(async function* () {})"));

const { bind, toString } = Function.prototype;

/** We look for a function's first statement only this far into its text. */
const MAX_HEAD_LENGTH = 1000;
const STRINGS = /"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'/g;
const INNERMOST_BRACKETS = /\([^()]*\)|\[[^[\]]*\]/g;
/**
 * Matches the text before the call of `__async` if that call is the function's first statement, as in
 * `function save { return`. `readKind` has removed the parameters by then.
 */
const ONLY_HEAD = /^[^{}(=]*(?:=>|\{[\s;]*return)\s*$/;

/** Caches the results of `readKind`, because getting a function's text copies all of it. */
const kinds = new WeakMap();

/** Returns the prototype that a function would have had without the build's rewriting. */
function kindOf(value) {
  if (typeof value !== "function") return Function.prototype;
  if (!kinds.has(value)) kinds.set(value, readKind(toString.call(value)));
  return kinds.get(value);
}

/** Finds a function's kind from its source text. A rewritten function only calls `__async` or `__asyncGenerator`. */
function readKind(text) {
  const end = text.search(/\b__async(Generator)?\(/);
  if (end < 0 || end > MAX_HEAD_LENGTH) return Function.prototype;

  let head = text.slice(0, end).replace(STRINGS, "");
  while (head.search(INNERMOST_BRACKETS) >= 0) head = head.replace(INNERMOST_BRACKETS, "");
  if (!ONLY_HEAD.test(head)) return Function.prototype;

  return text.startsWith("__async(", end) ? NATIVE_ASYNC_FUNCTION : NATIVE_ASYNC_GENERATOR;
}

/** Lets every function inherit a property that depends on its kind. */
function defineByKind(key) {
  const plainValue = Function.prototype[key];
  Object.defineProperty(Function.prototype, key, {
    configurable: true,
    get() {
      const kind = kindOf(this);
      return kind === Function.prototype ? plainValue : kind[key];
    },
    set(value) {
      Object.defineProperty(this, key, { value, writable: true, configurable: true });
    },
  });
}

export function imitateAsyncFunctions() {
  defineByKind("constructor");
  defineByKind(Symbol.toStringTag);

  // A bound function has no source text for `readKind`. So we record its kind here, and set its prototype, as in Node.
  Function.prototype.bind = function (...values) {
    const [bound, kind] = [Reflect.apply(bind, this, values), kindOf(this)];
    if (kind === Function.prototype) return bound;
    kinds.set(bound, kind);
    return Object.setPrototypeOf(bound, kind);
  };
}

function refuseNativeAsync() {
  throw new TypeError(
    "async code from eval() or new Function() isn't supported; put it in a file, or make it synchronous",
  );
}

/**
 * Makes it an error to wait for one of the engine's own promises, or to create an `async` function from a string. Those
 * promises never call back during a call from the host, so the wait would last until the deadline.
 */
export function refuseNativePromises(NativePromise) {
  NativePromise.prototype.then = refuseNativeAsync;

  for (const kind of [NATIVE_ASYNC_FUNCTION, NATIVE_ASYNC_GENERATOR]) {
    const isInstance = (value) => kindOf(value) === kind || Object.prototype.isPrototypeOf.call(kind, value);
    const constructor = Object.defineProperties(
      function () {
        refuseNativeAsync();
      },
      {
        name: { value: kind[Symbol.toStringTag] },
        prototype: { value: kind },
        [Symbol.hasInstance]: { value: isInstance },
      },
    );
    Object.defineProperty(kind, "constructor", { value: constructor });
  }
}
