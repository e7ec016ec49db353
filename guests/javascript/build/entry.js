// Finds the function that handles messages.
import fs from "node:fs";
import path from "node:path";

import { build } from "esbuild";

import { FRAMEWORK, httpFunctionAdvice } from "../triggers/cloud-run/framework.js";
import { BuildError, explainFailure } from "./errors.js";
import { readManifest } from "./install.js";

const MODULES = ["", "src/"].flatMap((folder) => ["handler", "index", "app", "lambda"].map((name) => folder + name));
const ENDINGS = [".ts", ".mts", ".cts", ".js", ".mjs", ".cjs"];
const LAMBDA_FUNCTIONS = ["handler", "lambdaHandler"];
const FUNCTIONS = ["handle", ...LAMBDA_FUNCTIONS];

/**
 * Finds the handler's function. `entry` is the optional value of `--entry`. Returns the `file`, relative to the
 * project, and the function's `name`. A Cloud Run function also has a `signature`: "event" or "cloudevent".
 */
export async function findEntry(project, entry) {
  if (/^[\w$-]+$/.test(entry ?? "")) return findCloudRunFunction(project, entry);

  // Splits `src/index.handler` at its last dot.
  const [, module, name] = /^(.+)\.([^./]+)$/.exec(entry ?? "") ?? [];
  if (entry && (!module || ENDINGS.includes(`.${name}`)))
    throw new BuildError(
      `invalid entry point "${entry}"; expected a file without its ending and a function, such as src/index.handler, or the name of a Cloud Run function`,
    );

  const files = (entry ? [module] : MODULES).flatMap((module) => ENDINGS.map((ending) => module + ending));
  const existing = files.filter((file) => fs.existsSync(path.join(project, file)));
  let fileForBatches;
  for (const file of existing) {
    const { isExported, mayBeExported } = await exportsOf(project, file);
    if (entry || !FUNCTIONS.some(isExported)) {
      const registered = chooseRegistered(file, await readOwnCode(project, file), name);
      if (registered) return registered;
    }
    // We can't always tell whether a file exports a name (see `exportsOf`). If the user gave the name, a possible
    // export is enough. Otherwise we prefer a sure export, and accept a possible one only for Lambda's names. "handle"
    // must be sure, because any CommonJS file that contains this common word counts as possibly exporting it.
    const found = entry
      ? [name].find(mayBeExported)
      : (FUNCTIONS.find(isExported) ?? LAMBDA_FUNCTIONS.find(mayBeExported));
    if (found) return { file, name: found };
    if (isExported("handleBatch")) fileForBatches ??= file;
  }
  // `handleBatch` is the last choice, because Lambda functions often have a helper with that name.
  if (fileForBatches && !entry) return { file: fileForBatches, name: "handleBatch" };

  if (entry)
    throw new BuildError(
      existing[0] ? `${existing[0]} doesn't export "${name}"` : `there is no ${module}.js or ${module}.ts`,
    );

  const main = findMain(project);
  const registered = main && chooseRegistered(main, await readOwnCode(project, main));
  if (registered) return registered;
  throw new BuildError(
    'found no function "handle" or "handleBatch" in handler.js, and no "handler" in index.js; export one, or name yours once, as in `pumphouse build --entry src/orders.consume`, or `--entry helloPubSub` for a Cloud Run function',
  );
}

async function findCloudRunFunction(project, name) {
  const advice = `for a Lambda function, name its file too, as in \`--entry src/orders.${name}\``;
  const file = findMain(project);
  if (!file) throw new BuildError(`found no index.js, function.js or \`main\` of package.json; ${advice}`);

  const code = await readOwnCode(project, file);
  const registered = chooseRegistered(file, code, name);
  if (registered) return registered;
  // Fail if the name appears nowhere in the code. But code that passes a computed name to `cloudEvent` may still
  // register it, so we leave that case to the runtime.
  if (code && !code.includes(name) && !/\bcloudEvent\d*\)?\(\s*[\w`]/.test(code))
    throw new BuildError(`${file} neither registers nor exports "${name}"; ${advice}`);
  return { file, name, signature: "event" };
}

/** Returns the file that Google would load. We prefer its TypeScript source, because a compiled file may be stale. */
function findMain(project) {
  const main = path.normalize(readManifest(project).main || "index.js");
  const module = main.replace(/\.[cm]?[jt]s$/, "");
  const source = module.replace(/^(build|dist|lib|out)\//, "");
  const withEndings = (modules, endings) => modules.flatMap((name) => endings.map((ending) => name + ending));
  const files = [
    ...withEndings([module, `src/${source}`, source], [".ts", ".mts", ".cts"]),
    main,
    ...withEndings([module, `${module}/index`, "index", "function", "src/index"], ENDINGS),
  ];
  const isFile = (file) => fs.existsSync(file) && fs.statSync(file).isFile();
  return files.find((file) => isFile(path.join(project, file)));
}

/**
 * Returns a file's code, bundled with the project's files that it imports. If bundling fails, this returns "", and a
 * later step reports the error.
 */
async function readOwnCode(project, file) {
  const options = { bundle: true, packages: "external", format: "esm", write: false, logLevel: "silent" };
  const built = await build({ ...options, absWorkingDir: project, entryPoints: [`./${file}`] }).catch(() => {});
  return built?.outputFiles[0].text ?? "";
}

/**
 * Returns the Cloud Run function that the code registers with `functions.cloudEvent("name", …)`, or undefined. If
 * `name` isn't given, the code must register only one.
 */
function chooseRegistered(file, code, name) {
  if (!code.includes(FRAMEWORK)) return undefined;
  const list = (call) => {
    const calls = code.matchAll(String.raw`\b${call}\d*\)?\(\s*["\`]([\w-]+)["\`],`);
    const names = Array.from(calls, (found) => found[1]);
    return [...new Set(names)].filter((other) => !name || other === name);
  };

  const [names, [http]] = [list("cloudEvent"), list("http")];
  if (names.length > 1)
    throw new BuildError(`${file} registers ${names.join(", ")}; choose one, as in \`--entry ${names[0]}\``);
  if (names.length === 1) return { file, name: names[0], signature: "cloudevent" };
  if (http) throw new BuildError(httpFunctionAdvice(http));
  return undefined;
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
    // `module.exports = {`, with one property on each line. The indentation excludes the properties of inner objects.
    String.raw`^( *)module\.exports = \{\n(\1 .*\n)*?\1  (async )?${name}\b`,
    // `module.exports = {`, where the previous property spans several lines, and the name follows it: `}, handler`
    String.raw`^( *)module\.exports = \{.*\n(\1( |\},).*\n)*?\1\},(.*,)? (async )?${name}\b`,
  ];
  return forms.some((form) => new RegExp(form, "m").test(text));
}
