// Lowering is esbuild's word for rewriting syntax into older syntax. We lower everything that creates native promises.
//
// QuickJS never runs their callbacks during a call from the host, so a handler would stop at its first `await`.
// Instead, each `async` function becomes a generator, which uses the class in engine/promise.js.

const FEATURES = ["async-await", "async-generator", "for-await", "dynamic-import", "using"];

/** Options for esbuild. */
export const LOWERING = {
  target: "es2024",
  supported: Object.fromEntries(FEATURES.map((feature) => [feature, false])),
};

/**
 * Libraries reach the prototype of async iterators through `Object.getPrototypeOf(async function* () {})`. esbuild
 * lowers that argument to a plain function, so they would get the wrong prototype. This matches the lowered argument,
 * and `finishLowering` restores the original. That is safe, because nothing calls it.
 */
const EMPTY_ASYNC_GENERATOR =
  /(?<=[gG]etPrototypeOf\(\s*\(?\s*)function\s*\(\s*\)\s*\{\s*return\s+__asyncGenerator\(\s*\w+,\s*null,\s*function\s*\*\s*\(\s*\)\s*\{\s*\}\s*\);?\s*\}/g;

/**
 * Replaces esbuild's helper for `require("./config/" + name)`, which finds a file only by its whole name. `loaders` has
 * every file that may match. This function runs in the bundle, as one line.
 */
const requireComputed = (loaders) => (name) => {
  for (const ending of ["", ".js", ".ts", ".json", "/index.js", "/index.ts", "/index.json"]) {
    if (loaders[name + ending]) return loaders[name + ending]();
  }
  throw Object.assign(new Error(`Cannot find module '${name}'`), { code: "MODULE_NOT_FOUND" });
};

/** Adjusts esbuild's output. No line may move, or the source map would be wrong. */
export function finishLowering(code) {
  // `__async` is esbuild's helper that runs the generators. We replace it with `runAsync` of engine/promise.js, which
  // is faster and leaves no cycles for the garbage collector. We match only the start of the helper's definition, so
  // the rest stays in the code, assigned to `__unused`.
  //
  // platform/globals.js publishes `runAsync` as `__run_async`. In the runtime's own bundle, `var __async` runs before
  // that, so it falls back to an arrow function that looks up the global at each call.
  return code
    .replace(
      /\bvar __async ?= ?\(/,
      "var __async = globalThis.__run_async ?? ((a, b, c) => __run_async(a, b, c)), __unused = (",
    )
    .replace(/\bvar __glob ?=/, () => `var __glob = ${String(requireComputed).replace(/\s+/g, " ")}, __unused =`)
    .replace(EMPTY_ASYNC_GENERATOR, (found) => `async function*(){${found.replace(/[^\n]/g, "")}}`);
}
