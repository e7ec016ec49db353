// Node's `require` and `import()`, for names that are computed at run time, which the build couldn't follow.
// ../build/scope.js directs those calls here.
//
// A module comes from a bundle if one has it, so that it never runs twice. Otherwise it comes from the component's files.
import { isBuiltin, moduleNotFound, requireBuiltin } from "../platform/node/modules.js";
import { decode } from "../platform/web/text.js";
import { isFile, readStoredFile } from "./files.js";
import { MODULE_MARK, PROJECT_FOLDER, packageOf } from "./module-files.js";
import { evaluate } from "./stack.js";

const ENDINGS = ["", ".js", ".json", ".ts", "/index.js", "/index.json", "/index.ts"];

/** Maps a module's path to its loader: a function that runs the module at its first call, and returns its exports. */
const loaders = new Map();
/** `require.cache`. It has only the project's modules, because libraries.js decides when packages load again. */
const cache = Object.create(null);

/** See `createIndex` in ../build/loadable.js. */
let index = { names: {}, packages: [], dependencies: [] };
/** The module whose top-level code is running. It becomes the `parent` of the modules that it loads. */
let running;

const paths = () => requireBuiltin("path");
const folderOf = (file) => file.slice(0, file.lastIndexOf("/")) || "/";
const toPath = (name) => (String(name).startsWith("file:") ? decodeURIComponent(new URL(name).pathname) : name);

class Module {
  exports = {};

  constructor(filename) {
    this.id = this.filename = filename;
    // Many modules act as the main program if `module.parent` isn't set.
    this.parent = running;
  }

  get path() {
    return folderOf(this.filename);
  }

  require(name) {
    return requireIn(this.filename)(name);
  }
}
running = new Module("/");

/**
 * Returns a loader that runs a module with `run(exports, module)`. As in Node, a module that throws runs again at its
 * next import.
 */
function createLoader(filename, run) {
  const isCached = !packageOf(filename) && filename.startsWith("/");
  let module;
  return () => {
    if (module && (!isCached || filename in cache)) return module.exports;

    const parent = running;
    running = module = new Module(filename);
    if (isCached) cache[filename] = module;
    try {
      run(module.exports, module);
    } catch (error) {
      module = undefined;
      delete cache[filename];
      throw error;
    } finally {
      running = parent;
    }
    return module.exports;
  };
}

/** Replaces esbuild's helper for CommonJS. `wrapper` has one function, whose key is the file's relative path. */
export function defineCommonJs(wrapper) {
  const [[key, run]] = Object.entries(wrapper);
  // Modules that the build has generated have keys such as `external:"fs"`.
  if (/^[\w-]+:/.test(key)) return createLoader(key, run);

  const filename = `/${key.replace(/^(\.\.\/)+/, "")}`;
  const load = createLoader(filename, run);
  loaders.set(filename, load);
  return load;
}

/** Adds the loaders of bundled modules, by their paths. ES modules need this, because they skip `defineCommonJs`. */
export function addLoaders(byPath) {
  for (const [filename, load] of Object.entries(byPath)) loaders.set(filename, load);
}

export const setIndex = (value) => void (index = value);

/** Forgets the modules of packages, so that they can load again. */
export function forgetPackages() {
  for (const filename of loaders.keys()) if (packageOf(filename)) loaders.delete(filename);
}

export function forgetProject() {
  for (const filename of loaders.keys()) if (!packageOf(filename)) loaders.delete(filename);
}

/**
 * Runs a module from the component's files. If the module was taken out of the handler's bundle, the build passes two
 * options: `copy` is the path of its rewritten code, and `imports` has a loader for each name that it requires.
 */
export function runModule(filename, module, { copy = filename, imports = {} } = {}) {
  const isJson = filename.endsWith(".json");
  const stored = isJson || packageOf(filename) ? filename : PROJECT_FOLDER + copy;
  const text = isFile(stored) ? decode(readStoredFile(stored)) : MODULE_MARK;
  if (isJson && text !== MODULE_MARK) return void (module.exports = JSON.parse(text.replace(/^\ufeff/, "")));

  const endOfLines = text.indexOf("\n");
  if (!text.startsWith(MODULE_MARK) || endOfLines < 0)
    throw new Error(`can't load ${filename} by a computed name; it needs a literal one`);

  const lines = JSON.parse(text.slice(MODULE_MARK.length, endOfLines));
  const code = `(function (exports, require, module, __filename, __dirname) {${text.slice(endOfLines + 1)}\n})`;
  const run = evaluate(code, { file: filename.slice(1), lines });
  const others = requireIn(filename);
  const require = Object.assign((name) => (Object.hasOwn(imports, name) ? imports[name]() : others(name)), others);
  run.call(module.exports, module.exports, require, module, filename, module.path);
}

/** Returns the module's file for a path that may lack its ending, or undefined. */
function findFile(path, isFolder) {
  const endings = ENDINGS.filter((ending) => !isFolder || ending.startsWith("/"));
  // TypeScript imports `a.ts` as `a.js`.
  const files = [...endings.map((ending) => path + ending), path.replace(/js$/, "ts")];
  const bundled = files.find((file) => loaders.has(file));
  if (bundled) return bundled;

  const main = isFile(`${path}/package.json`) && load(`${path}/package.json`).main;
  const entry = main && paths().resolve(path, main);
  return (entry && entry !== path && findFile(entry)) || files.find(isFile);
}

function findInPackages(name, importer) {
  const known = index.names[`${packageOf(importer) ?? ""}:${name}`] ?? index.names[`:${name}`];
  if (known) return known;

  for (let folder = folderOf(importer); ; folder = folderOf(folder)) {
    const path = paths().resolve(folder, "node_modules", name);
    // Search only the packages in the index. Libraries often look for optional packages while they load, and a search
    // reads files. If a library reads files while it loads, the build can't load it ahead of time (see libraries.js).
    const file = index.packages.includes(packageOf(path)) && findFile(path);
    if (file || folder === "/") return file;
  }
}

function resolve(specifier, importer, errorCode = "MODULE_NOT_FOUND") {
  if (isBuiltin(specifier)) return specifier;

  const name = toPath(specifier);
  const isPath = /^(\/|\.\.?(\/|$))/.test(name);
  const path = isPath && paths().resolve(folderOf(importer), name);
  const file = isPath ? findFile(path, name.endsWith("/")) : findInPackages(name, importer);
  if (file) return file;

  // The project lists this package, so Node would find it. Many callers catch the error and go on without the package,
  // so we log the error before we throw it.
  if (index.dependencies.includes(name)) {
    const error = new Error(`the build didn't bundle ${name}; add \`import "${name}"\` to the handler`);
    console.warn(error.message);
    throw error;
  }
  const advice = isPath
    ? "the component has no such file"
    : "import it by a literal name, so that the build bundles it";
  throw Object.assign(moduleNotFound(name, advice), { code: errorCode });
}

function load(filename) {
  if (isBuiltin(filename)) return requireBuiltin(filename);
  if (!loaders.has(filename))
    loaders.set(
      filename,
      createLoader(filename, (_, module) => runModule(filename, module)),
    );
  return loaders.get(filename)();
}

/** Returns the `require` of a file. This is also `createRequire`. */
export function requireIn(file) {
  const importer = toPath(file);
  const require = (name) => load(resolve(name, importer));
  return Object.assign(require, { cache, extensions: {}, resolve: (name) => resolve(name, importer) });
}

/** Returns the `import()` of a file. */
export const importIn = (file) => async (name) => {
  // As in Node, the module runs after the importing code.
  await null;
  const exported = load(resolve(String(name), file, "ERR_MODULE_NOT_FOUND"));
  return exported?.__esModule ? exported : { ...exported, default: exported };
};
