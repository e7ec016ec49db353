// The engine never runs the callbacks of native promises during a call. So all code gets generators instead of `async`
// functions, and they use the runtime's Promise class.

const FEATURES = ["async-await", "async-generator", "for-await", "dynamic-import", "using"];

/** Options for esbuild. */
export const LOWERING = { target: "es2024", supported: Object.fromEntries(FEATURES.map((feature) => [feature, false])) };

/** Libraries find the prototype of async iterators through an empty async generator, which never runs. */
const PROBE = /(?<=[gG]etPrototypeOf\(\s*\(?\s*)function\s*\(\s*\)\s*\{\s*return\s+__asyncGenerator\(\s*\w+,\s*null,\s*function\s*\*\s*\(\s*\)\s*\{\s*\}\s*\);?\s*\}/g;

/** Adjusts esbuild's output, without moving its lines. */
export function finishLowering(code) {
  // Our function that runs the generators is faster, and leaves no cycles for the garbage collector. The
  // runtime's own bundle runs this line before it defines the function.
  return code
    .replace(/\bvar __async ?= ?\(/, "var __async = globalThis.__run_async ?? ((a, b, c) => __run_async(a, b, c)), __unused = (")
    .replace(PROBE, (found) => `async function*(){${found.replace(/[^\n]/g, "")}}`);
}
