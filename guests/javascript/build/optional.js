// Keeps libraries' optional imports from stopping the build. esbuild fails on an import that it can't bundle, even if
// that code never runs. So we build again, and replace the import with code that fails only when it runs, as in Node.
import path from "node:path";

import { build } from "esbuild";

import { advise, explainFailure, unresolvedName } from "./errors.js";
import { isMissingDevDependency } from "./install.js";
import { nameOfPackage } from "./refusals.js";
import { failingImports, failingModule, isGuarded } from "./unusable.js";

/** A plugin that replaces the contents of files. `sources` maps a file's path to its new code. */
const replaceFiles = (sources) => ({
  name: "replaced files",
  setup(builder) {
    if (sources.size === 0) return;
    builder.onLoad({ filter: /./, namespace: "file" }, ({ path: file }) => {
      if (!sources.has(file)) return undefined;
      return { contents: sources.get(file), loader: /\.[cm]?ts$/.test(file) ? "ts" : "js" };
    });
  },
});

/**
 * Bundles the libraries. `requests` maps each library's file to the handler's imports of it. Returns esbuild's result,
 * with `notes` that warn the user about the parts that will fail.
 */
export async function buildLibraries(options, requests) {
  const project = options.absWorkingDir;
  // Maps each name that can't be resolved to the package that imports it.
  const missing = new Map();
  // Maps each file that can't be bundled to its error.
  const broken = new Map();

  let built;
  while (!built) {
    const failing = [...broken].map(([file, error]) => [path.resolve(project, file), failingModule(advise(error))]);
    const plugins = [replaceFiles(new Map(failing)), ...options.plugins, failingImports(missing)];
    try {
      built = await build({ ...options, plugins });
    } catch (failure) {
      if (!noteErrors(project, failure.errors ?? [], missing, broken)) explainFailure(failure);
    }
  }

  if (broken.size > 0) {
    const errors = (await listRequired(built.metafile, requests)).flatMap((file) => broken.get(file) ?? []);
    if (errors.length > 0) explainFailure({ errors });
  }
  const notes = [...broken.values()].map((error) => `a part of a library can't load: ${advise(error)}`);
  for (const [importer, rows] of groupByValue(missing))
    notes.push(`${importer} imports ${rows.join(", ")}, which the project lacks; some features will fail`);
  return { ...built, notes };
}

function groupByValue(map) {
  const groups = new Map();
  for (const [key, value] of map) groups.set(value, [...(groups.get(value) ?? []), key]);
  return groups;
}

/** Adds to `missing` and `broken`. Returns whether another attempt may succeed. */
function noteErrors(project, errors, missing, broken) {
  const names = errors.map(unresolvedName).filter((name) => name && !missing.has(name));
  // If the missing package is in `devDependencies`, give up here. ../build.js then installs those, and tries again.
  if (names.some((name) => isMissingDevDependency(project, name))) return false;
  for (const error of errors.filter((error) => names.includes(unresolvedName(error))))
    missing.set(unresolvedName(error), nameOfPackage(error.location?.file) ?? "a library");
  if (names.length > 0) return true;

  const before = broken.size;
  for (const error of errors) {
    // For a file of an unknown type, the error's location is the importing file, which isn't broken. So we take the
    // broken file's path from the error's text.
    const file = /^(?:No loader is configured|Do not know how to load).*?: (.*)$/.exec(error.text)?.[1];
    if (error.location) broken.set(file ?? error.location.file, error);
  }
  return broken.size > before;
}

/**
 * Returns the files that must load: the libraries that the handler imports without a guard such as `try`, and all files
 * that their import statements lead to.
 */
async function listRequired({ inputs }, requests) {
  const files = new Set();
  for (const [library, imports] of requests) {
    const guards = await Promise.all(imports.map(isGuarded));
    if (guards.includes(false)) files.add(path.normalize(library));
  }
  // The set grows while we go through it.
  for (const file of files) {
    for (const imported of inputs[file]?.imports ?? [])
      if (imported.kind === "import-statement") files.add(imported.path);
  }
  return [...files];
}
