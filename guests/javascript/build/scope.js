// Gives each file its own `__dirname`, `__filename`, `import.meta` and `require`, which a bundle would share or lack.
//
// esbuild still bundles every import that it can follow. The others call the loader in ../engine/modules.js.
import fs from "node:fs";
import path from "node:path";

import { build } from "esbuild";

import { findTsconfig } from "./install.js";

/**
 * A quick test for whether a file may need `addScope`. It may also match in a comment, but not if the word "require" is
 * followed by a lowercase word, as in a sentence.
 */
const MAY_NEED_SCOPE =
  /__dirname|__filename|import\.meta|createRequire|module\.require|(?<![\w$.])(require|import(?=\s*\())\b(?! +[a-z]|\s*\(\s*["'][^"']*["']\s*\))/;

const TEXT = String.raw`(?:"[^"]*"|'[^']*'|\`[^\`$]*\`)`;
const COMMENTS = String.raw`(?:\s|/\*[^]*?\*/|//.*\n)*`;
const CONDITION = String.raw`(?:[^()]|\([^()]*\))*`;
/** Arguments that esbuild resolves: `("a")`, `("a" + "b")` and `(condition ? "a" : "b")`. */
const LITERAL = new RegExp(
  String.raw`\(${COMMENTS}(?:${TEXT}(?: \+ ${TEXT})*|${CONDITION}\? ${TEXT} : ${TEXT})${COMMENTS}[,)]`,
  "y",
);
/** For `("./locales/" + name)`, esbuild bundles every file in the folder. The capture group is that folder. */
const IN_FOLDER = new RegExp(String.raw`\(${COMMENTS}["'\`](\.\.?/(?:[^"'\`$]*/)?)`, "y");

/** The path of a file in an instance, where the project's folder is `/`. */
export const instancePath = (project, file) => path.join("/", path.relative(project, path.resolve(project, file)));

/** Returns a value for esbuild's option `define`, which sets a file's `__filename`, `__dirname` and `import.meta`. */
export function defineLocation(filename) {
  const dirname = path.dirname(filename);
  const meta = { url: `file://${encodeURI(filename)}`, filename, dirname };
  const values = { __filename: filename, __dirname: dirname, "import.meta": meta };
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, JSON.stringify(value)]));
}

/** Runs esbuild on one file's text, without bundling. */
export function compile(file, contents, options) {
  const isTypeScript = /\.[cm]?ts$/.test(file);
  const tsconfig = isTypeScript && findTsconfig(file);
  return build({
    stdin: { contents, loader: isTypeScript ? "ts" : "js", sourcefile: path.basename(file) },
    ...(tsconfig ? { tsconfig } : { tsconfigRaw: {} }),
    keepNames: true,
    write: false,
    logLevel: "silent",
    ...options,
  });
}

/**
 * Returns a `plugin` for esbuild, and two sets that it fills with absolute paths:
 *
 * - `locating` has the files that ask where they or other modules are, so they may read the files next to them.
 * - `loading` has those that load modules by computed names.
 *
 * `change(code, file)` may return other code for a file. Our patches for libraries are applied through it. They can't
 * have a separate plugin, because esbuild lets only one plugin load each file. `mayBundle` says whether esbuild may
 * bundle all files of a folder.
 */
export function createScopes(project, change, mayBundle = () => true) {
  const [locating, loading] = [new Set(), new Set()];

  async function load({ path: file }) {
    const original = fs.readFileSync(file, "utf8");
    const changed = await change(original, file);
    // We ignore a syntax error here, because esbuild reports it when it bundles the file.
    const scoped = MAY_NEED_SCOPE.test(changed) && (await addScope(project, file, changed, mayBundle).catch(() => {}));
    if (scoped?.isLocating) locating.add(file);
    if (scoped?.isLoading) loading.add(file);

    if (scoped?.code) return { contents: scoped.code, loader: "js" };
    return changed === original ? undefined : { contents: changed, loader: "default" };
  }

  const setup = (builder) => builder.onLoad({ filter: /\.[cm]?[jt]s$/, namespace: "file" }, load);
  return { plugin: { name: "scopes", setup }, locating, loading };
}

/**
 * Rewrites a file to use its own location and `require`. Returns `{ isLocating, isLoading, code }`, without `code` if
 * the file can stay as it is.
 */
async function addScope(project, file, source, mayBundle) {
  // `define` replaces only real references to globals, and leaves strings, comments and local variables alone. It
  // can't replace a keyword, so `import(` first becomes a call of a global.
  const define = {
    __dirname: "__scope_dirname",
    __filename: "__scope_filename",
    "import.meta": "__scope_meta",
    require: "__scope_require",
    "module.require": "__scope_require",
    __maybe_import: "__scope_import",
  };
  // In TypeScript, `import("a").B` may be a type. So a call with a literal stays as it is.
  const marked = source.replace(/(?<![\w$.])import(?=\s*\((?!\s*["'][^"']*["']\s*[,)]))/g, "__maybe_import");
  const { outputFiles } = await compile(file, marked, { define, sourcemap: "inline" });

  const filename = instancePath(project, file);
  const location = defineLocation(filename);
  const values = {
    dirname: location.__dirname,
    filename: location.__filename,
    meta: `(${location["import.meta"]})`,
    require: `__require_in(${location.__filename})`,
    import: `__import_in(${location.__filename})`,
  };
  const usesCreateRequire = /\bcreateRequire\b/.test(outputFiles[0].text);
  const result = { isLocating: false, isLoading: usesCreateRequire };
  let hasChanged = false;

  const code = outputFiles[0].text.replace(
    /(typeof )?__scope_(dirname|filename|meta|require|import)\b/g,
    (found, isTypeof = "", name, start, text) => {
      const end = start + found.length;
      const isLoader = name === "require" || name === "import";
      if (isLoader && (isTypeof || canBundle(text, end, file, mayBundle))) return isTypeof + name;

      hasChanged = true;
      if (!isLoader || text.startsWith(".resolve", end)) result.isLocating = true;
      else if (!/^\.(main|cache|extensions)\b/.test(text.slice(end, end + 20))) result.isLoading = true;
      return isTypeof + values[name];
    },
  );
  return hasChanged ? { ...result, code: code.replaceAll("__maybe_import", "import") } : result;
}

/** Whether esbuild can bundle the import whose arguments start at `position`. */
function canBundle(text, position, file, mayBundle) {
  LITERAL.lastIndex = IN_FOLDER.lastIndex = position;
  if (LITERAL.test(text)) return true;

  const name = IN_FOLDER.exec(text)?.[1];
  const folder = name && path.resolve(path.dirname(file), name);
  // The top folder of a package or project also has tests and tools, which must stay out of the bundle.
  return (
    Boolean(folder) && fs.existsSync(folder) && !fs.existsSync(path.join(folder, "package.json")) && mayBundle(folder)
  );
}
