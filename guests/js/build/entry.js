// Finds the function that handles messages.
import fs from "node:fs";
import path from "node:path";

import { build } from "esbuild";

import { BuildError, explainFailure } from "./errors.js";

const MODULES = ["", "src/"].flatMap((folder) => ["handler", "index", "app", "lambda"].map((name) => folder + name));
const ENDINGS = [".ts", ".mts", ".cts", ".js", ".mjs", ".cjs"];
const FUNCTIONS = ["handle", "handler", "lambdaHandler"];

/** Returns the file, relative to the project, and the name of the function. */
export async function findEntry(project, entry) {
  const [, module, name] = /^(.+)\.([^./]+)$/.exec(entry ?? "") ?? [];
  if (entry && !module) throw new BuildError(`invalid --entry "${entry}"; expected a file without its ending and a function, such as src/index.handler`);

  const files = (entry ? [module] : MODULES).flatMap((module) => ENDINGS.map((ending) => module + ending));
  const existing = files.filter((file) => fs.existsSync(path.join(project, file)));
  for (const file of existing) {
    const found = (entry ? [name] : FUNCTIONS).find(await exportsOf(project, file));
    if (found) return { file, name: found };
  }

  if (entry) throw new BuildError(existing[0] ? `${existing[0]} doesn't export "${name}"` : `there is no ${module}.js or ${module}.ts`);
  throw new BuildError(
    'found no function "handle" in handler.js, and no "handler" in index.js; export one, or name yours, as in `--entry src/orders.consume`',
  );
}

/** Returns a function that says whether the file exports a name. */
async function exportsOf(project, file) {
  const options = { absWorkingDir: project, entryPoints: [file], format: "esm", metafile: true, write: false, logLevel: "silent" };
  const { metafile, outputFiles } = await build(options).catch(explainFailure);
  const [{ exports }] = Object.values(metafile.outputs);
  const [{ text }] = outputFiles;

  // Only running CommonJS or following `export *` would tell for sure.
  if (Object.values(metafile.inputs)[0].format !== "esm") return (name) => text.split(/[^\w$]+/).includes(name);
  return (name) => exports.includes(name) || (name !== "handle" && text.includes("export * from"));
}
