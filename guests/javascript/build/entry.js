// Finds the function that handles messages.
import fs from "node:fs";
import path from "node:path";

import { build } from "esbuild";

import { BuildError, explainFailure } from "./errors.js";

const MODULES = ["", "src/"].flatMap((folder) => ["handler", "index", "app", "lambda"].map((name) => folder + name));
const ENDINGS = [".ts", ".mts", ".cts", ".js", ".mjs", ".cjs"];
const LAMBDA_FUNCTIONS = ["handler", "lambdaHandler"];
const FUNCTIONS = ["handle", ...LAMBDA_FUNCTIONS];

/** Returns the file, relative to the project, and the name of the function. */
export async function findEntry(project, entry) {
  // Splits `src/index.handler` at its last dot.
  const [, module, name] = /^(.+)\.([^./]+)$/.exec(entry ?? "") ?? [];
  if (entry && (!module || ENDINGS.includes(`.${name}`)))
    throw new BuildError(
      `invalid entry point "${entry}"; expected a file without its ending and a function, such as src/index.handler`,
    );

  const files = (entry ? [module] : MODULES).flatMap((module) => ENDINGS.map((ending) => module + ending));
  const existing = files.filter((file) => fs.existsSync(path.join(project, file)));
  for (const file of existing) {
    const { isExported, mayBeExported } = await exportsOf(project, file);
    // For a name that the user gave, a possible export is enough. Otherwise we prefer a certain export, and then accept
    // a possible one only under a Lambda name. In CommonJS, any use of the word "handle" would count as possible.
    const found = entry
      ? [name].find(mayBeExported)
      : (FUNCTIONS.find(isExported) ?? LAMBDA_FUNCTIONS.find(mayBeExported));
    if (found) return { file, name: found };
  }

  if (entry)
    throw new BuildError(
      existing[0] ? `${existing[0]} doesn't export "${name}"` : `there is no ${module}.js or ${module}.ts`,
    );
  throw new BuildError(
    'found no function "handle" in handler.js, and no "handler" in index.js; export one, or name yours once, as in `pumphouse build --entry src/orders.consume`',
  );
}

/**
 * Returns two tests for a name: whether the file surely exports it, and whether it may. To be certain, we would have to
 * run a CommonJS file, or follow `export *`.
 */
async function exportsOf(project, file) {
  const options = {
    absWorkingDir: project,
    entryPoints: [file],
    format: "esm",
    metafile: true,
    write: false,
    logLevel: "silent",
  };
  const { metafile, outputFiles } = await build(options).catch(explainFailure);
  const [{ exports }] = Object.values(metafile.outputs);
  const [{ text }] = outputFiles;

  if (Object.values(metafile.inputs)[0].format !== "esm") {
    return {
      isExported: (name) => assignsExport(text, name),
      mayBeExported: (name) => text.split(/[^\w$]+/).includes(name),
    };
  }
  const isExported = (name) => exports.includes(name);
  return { isExported, mayBeExported: (name) => isExported(name) || text.includes("export * from") };
}

/** Recognizes the usual forms of CommonJS, as esbuild prints them. */
function assignsExport(text, name) {
  const forms = [
    // exports.handler = …
    String.raw`\bexports(\.${name}|\["${name}"\]) = `,
    // Object.defineProperty(exports, "handler", …)
    String.raw`\bdefineProperty\(exports, "${name}"`,
    // module.exports = { other, handler }
    String.raw`\bmodule\.exports = \{(.*,)? (async )?${name}(,|:|\(| \})`,
    // The same with one property on each line. The indentation tells them from those of inner objects.
    String.raw`^( *)module\.exports = \{\n(\1 .*\n)*?\1  (async )?${name}\b`,
    // The same if the previous property spans several lines, and the name follows its closing brace: `}, handler`
    String.raw`^( *)module\.exports = \{.*\n(\1( |\},).*\n)*?\1\},(.*,)? (async )?${name}\b`,
  ];
  return forms.some((form) => new RegExp(form, "m").test(text));
}
