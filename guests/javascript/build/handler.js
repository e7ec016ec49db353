// Bundles the project's own code into one file, which each instance runs when it starts.
import fs from "node:fs";
import { SourceMap, isBuiltin } from "node:module";
import path from "node:path";

import { build, transform } from "esbuild";

import { describe, explainFailure } from "./errors.js";
import { installProvided, providedModules } from "./install.js";
import { LOWERING, finishLowering } from "./lowering.js";
import { writePlaces } from "./places.js";
import { refuseModule, refusePackage } from "./refusals.js";

/** Resolves imports as Node does. */
export const likeNode = (project, work) => ({
  absWorkingDir: project,
  bundle: true,
  platform: "node",
  conditions: [],
  nodePaths: [providedModules(work)],
  metafile: true,
  sourcesContent: false,
  write: false,
  logLevel: "silent",
});

/** Returns the files of the libraries that the code imports, relative to the project. */
export async function bundleHandler(project, work, entry) {
  let imports = { libraries: new Set(), missing: new Set() };
  let bundled = await bundle(project, work, entry, imports);
  if (imports.missing.size > 0) {
    installProvided(work, [...imports.missing]);
    imports = { libraries: new Set() };
    bundled = await bundle(project, work, entry, imports);
  }
  for (const warning of bundled.warnings) console.error(`warning: ${describe(warning)}`);

  // A second step, because esbuild only accepts `await` outside of functions if it needn't lower it.
  const isCommonJs = ([file, { format }]) => format === "cjs" && !file.startsWith("external:");
  const banner = Object.entries(bundled.metafile.inputs).some(isCommonJs) ? "" : '"use strict";';
  const { code, map } = await transform(bundled.outputFiles[0].text, { ...LOWERING, banner, sourcemap: true, sourcesContent: false });

  const folder = path.join(work, "files", ".pumphouse");
  fs.mkdirSync(folder, { recursive: true });
  fs.writeFileSync(path.join(folder, "handler.js"), finishLowering(markDestructuring(code, map)));
  writePlaces(path.join(folder, "handler"), map);
  return [...imports.libraries].sort();
}

/**
 * QuickJS reports an error in `const { a } = b` at the previous statement, so this puts a statement on the same line.
 * It replaces indentation to keep the columns. The source map tells code from the lines of a long string.
 */
function markDestructuring(code, sourceMap) {
  const map = new SourceMap(JSON.parse(sourceMap));
  const mark = (text, line) => {
    const indent = /^ {2,}(?=(const|let) [[{])/.exec(text)?.[0].length;
    if (!indent) return text;
    const { generatedLine, generatedColumn } = map.findEntry(line, indent + text.trimStart().indexOf(" ") + 1);
    return generatedLine === line && generatedColumn > indent ? `0;${text.slice(2)}` : text;
  };
  return code.split("\n").map(mark).join("\n");
}

function bundle(project, work, { file, name }, imports) {
  const contents = `import * as entry from ${JSON.stringify(`./${file}`)};
    const name = ${JSON.stringify(name)};
    __export_handler(name, entry[name] ?? Reflect.get(entry, "default")?.[name]);`;

  return build({
    ...likeNode(project, work),
    stdin: { contents, resolveDir: project },
    outfile: "handler.js",
    format: "esm",
    sourcemap: "inline",
    banner: { js: "__define_handler(async function (require, __export_handler) {" },
    footer: { js: "});" },
    plugins: [externalImports(project, imports), filePaths(project)],
  }).catch(explainFailure);
}

/** Leaves libraries and Node's modules out of the bundle: the snapshot has them. */
const externalImports = (project, { libraries, missing }) => ({
  name: "imports",
  setup(builder) {
    const refuse = (text) => ({ errors: [{ text }] });
    // The quotes also keep esbuild from choosing a format by the name's ending.
    const external = (name, kind) => ({ path: JSON.stringify(name), namespace: kind === "require-call" ? "external" : "external-module" });

    builder.onResolve({ filter: /^[^./]/ }, async ({ path: name, kind, importer, resolveDir, namespace, pluginData }) => {
      if (pluginData === "inner") return undefined;
      if (namespace === "external-module") return { path: importer, namespace: "external" };
      if (name === "pumphouse" || name === "pg" || isBuiltin(name)) return refuseModule(name) ? refuse(refuseModule(name)) : external(name, kind);

      const found = await builder.resolve(name, { kind, importer, resolveDir, pluginData: "inner" });
      if (!found.path && missing && name.startsWith("@aws-sdk/")) {
        missing.add(name.split("/", 2).join("/"));
        return external(name, kind);
      }
      // An alias, a package of the same workspace, or an error.
      if (!found.path.includes("/node_modules/")) return undefined;

      const refusal = refusePackage(found.path);
      if (refusal) return refuse(refusal);

      const library = `./${path.relative(project, found.path)}`;
      libraries.add(library);
      return external(library, kind);
    });

    builder.onLoad({ filter: /./, namespace: "external" }, ({ path: name }) => ({
      contents: `module.exports = __require_external(${name});`,
    }));
    builder.onLoad({ filter: /./, namespace: "external-module" }, ({ path: name }) => ({
      contents: `export * from "exports";
        const all = __require_external(${name});
        export default all?.__esModule && "default" in all ? all.default : all;`,
    }));
  },
});

/** Tells each file where it is among the bundled files. */
const filePaths = (project) => ({
  name: "paths",
  setup(builder) {
    builder.onLoad({ filter: /\.[cm]?[jt]s$/, namespace: "file" }, async ({ path: file }) => {
      const text = fs.readFileSync(file, "utf8");
      if (!/__dirname|__filename|import\.meta/.test(text)) return undefined;

      const filename = path.join("/", path.relative(project, file));
      const dirname = path.dirname(filename);
      const values = { __filename: filename, __dirname: dirname, "import.meta": { url: `file://${encodeURI(filename)}`, filename, dirname } };
      const define = Object.fromEntries(Object.entries(values).map(([name, value]) => [name, JSON.stringify(value)]));
      const loader = file.endsWith("ts") ? "ts" : "js";
      const { code } = await transform(text, { define, loader, sourcefile: path.basename(file), sourcemap: "inline" });
      return { contents: code, loader: "js" };
    });
  },
});
