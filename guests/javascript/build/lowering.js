// Lowering is esbuild's word for rewriting syntax into older syntax. We lower everything that creates native promises.
//
// Our engine, QuickJS, never runs the callbacks of native promises during a call from the host, so a handler would stop
// at its first `await`. Instead, each `async` function becomes a generator, which uses the class in engine/promise.js.
// engine/async-generator.js and engine/async-functions.js complete the imitation. If the engine ever runs its own
// promises, those three files and most of this one can go.
import { parseExpressionAt } from "acorn";
import { recursive } from "acorn-walk";

const FEATURES = ["async-await", "async-generator", "for-await", "dynamic-import", "using"];

/** Options for esbuild. */
export const LOWERING = {
  target: "es2024",
  supported: Object.fromEntries(FEATURES.map((feature) => [feature, false])),
};

/**
 * Some built-in classes, such as `AsyncGeneratorFunction`, have no global name. Libraries reach them through
 * `Object.getPrototypeOf(async function* () {})` and the like. esbuild lowers that argument to a plain function, so
 * they would get the wrong prototype. This matches the lowered argument, and `finishLowering` restores the original.
 * That is safe, because nothing calls this empty function.
 */
const EMPTY_ASYNC_FUNCTION = new RegExp(
  String.raw`(?<=[gG]etPrototypeOf\( \(? )(?:function \( \) \{ return CALL ;? \}|\( \) => CALL)`
    .replaceAll("CALL", String.raw`__async(?:Generator)?\( \w+, null, function \* \( \) \{ \} \)`)
    .replaceAll(" ", String.raw`\s*`),
  "g",
);

/**
 * Finds where esbuild's helpers end: at the first module. We replace helpers only before that, because a module may
 * have its own functions with the same names.
 */
const FIRST_MODULE = /__(?:commonJS|esm|define_handler)\(|$/;

/**
 * The runtime's replacements for esbuild's helpers. Ours follow the language more closely, are faster, and leave no
 * cycles for the garbage collector.
 *
 * platform/globals.js defines these `__` functions as globals. In the runtime's own bundle, the helpers are defined
 * before that file runs, when the globals don't exist yet. So there, a helper must look up its global at each call.
 */
const HELPERS = {
  __async: "globalThis.__run_async ?? ((a, b, c) => __run_async(a, b, c))",
  __asyncGenerator: "(a, b, c) => __run_async_generator(a, b, c, __await)",
  __yieldStar: "(a) => __delegate(a)",
};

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

/** Wraps `requireComputed` for `import("./config/" + name)`, which must reject instead of throwing. */
const importComputed = (find) => (loaders) => (name) => {
  try {
    return find(loaders)(name);
  } catch (error) {
    return Promise.reject(Object.assign(error, { code: "ERR_MODULE_NOT_FOUND" }));
  }
};

const toOneLine = (helper) => String(helper).replace(/\s+/g, " ");

/** Lets ../engine/modules.js know a bundle's CommonJS modules, so that a computed name finds the same ones. */
export const registerModules = (code) => replaceHelper(code, ["__commonJS", "__define_commonjs"]);

/** Adjusts esbuild's output. No line may move, or the source map would be wrong. */
export function finishLowering(code) {
  const end = code.search(FIRST_MODULE);
  const helpers = Object.entries(HELPERS).reduce(replaceHelper, code.slice(0, end));
  const changed = awaitReturns(helpers + code.slice(end)).replace(
    /(?<=\bglobImport\w*\s*=\s*)__glob(?=\()/g,
    () => `(${toOneLine(importComputed)})(__glob)`,
  );
  return replaceHelper(changed, ["__glob", toOneLine(requireComputed)]).replace(
    EMPTY_ASYNC_FUNCTION,
    (found) => `async function${found.includes("__asyncGenerator") ? "*" : ""}(){${found.replace(/[^\n]/g, "")}}`,
  );
}

/**
 * Adds an `await` to each `return` in an async generator. The language awaits the value before the `catch` and
 * `finally` blocks run. esbuild leaves that out, so a `finally` could release a connection that is still in use.
 */
function awaitReturns(code) {
  const options = { ecmaVersion: "latest", allowSuperOutsideMethod: true, checkPrivateFields: false };
  // Pairs of a position and the text to insert there.
  const insertions = [];
  const visitors = {
    Function() {},
    ReturnStatement({ argument }) {
      if (argument) insertions.push([argument.start, " yield new __await(("], [argument.end, "))"]);
    },
  };

  for (const found of code.matchAll(/\b__asyncGenerator\([^()]*?(?=function\s*\*)/g)) {
    try {
      recursive(parseExpressionAt(code, found.index + found[0].length, options).body, undefined, visitors);
    } catch (error) {
      // A syntax error means that the match was in a string or a comment, so we skip it.
      if (!(error instanceof SyntaxError)) throw error;
    }
  }
  insertions.sort(([first], [second]) => second - first);
  return insertions.reduce((text, [at, inserted]) => text.slice(0, at) + inserted + text.slice(at), code);
}

/**
 * Replaces one of esbuild's helpers. We match only `var NAME =`, so the original definition stays in the code, assigned
 * to `__unused`.
 */
const replaceHelper = (code, [name, replacement]) =>
  code.replace(new RegExp(String.raw`\bvar ${name} ?=`), () => `var ${name} = ${replacement}, __unused =`);
