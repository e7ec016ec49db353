// Bundles the project's own code into one file, which each instance runs when it starts.
import fs from "node:fs";
import { SourceMap, isBuiltin } from "node:module";
import path from "node:path";

import { transform } from "esbuild";

import { describe, explainFailure } from "./errors.js";
import { installProvided, providedModules, readTsconfig } from "./install.js";
import { isReplaced } from "./libraries.js";
import { LOWERING, finishLowering } from "./lowering.js";
import { buildWithComputedImports, readSource } from "./optional.js";
import { writePlaces } from "./places.js";
import { refuseModule, refusePackage } from "./refusals.js";
import { failing, failingImports, isGuarded } from "./unusable.js";

/** Options that let esbuild resolve imports as Node does. */
export const likeNode = (project, work) => ({
  absWorkingDir: project,
  bundle: true,
  platform: "node",
  // Without a list, esbuild would also use the condition "module" in a package's `exports`, which Node ignores.
  conditions: [],
  // Functions share code through a folder outside of theirs. Their zip files put it next to each function's packages,
  // so it expects to find those.
  nodePaths: [path.join(project, "node_modules"), providedModules(work)],
  metafile: true,
  sourcesContent: false,
  write: false,
  logLevel: "silent",
});

/** Writes the bundle. Returns a map from each library's file, relative to the project, to the code's imports of it. */
export async function bundleHandler(project, work, entry) {
  let imports = { libraries: new Map(), missing: new Set() };
  let bundled = await bundle(project, work, entry, imports);
  if (imports.missing.size > 0) {
    // Lambda has the AWS SDK built in, so projects import it without listing it. We install those packages and bundle
    // again. This time `imports.missing` is undefined, so a package that is still missing is an error.
    installProvided(work, [...imports.missing]);
    imports = { libraries: new Map() };
    bundled = await bundle(project, work, entry, imports);
  }
  for (const warning of bundled.warnings) console.error(`warning: ${describe(warning)}`);
  // Without the types, NestJS would silently pass `undefined` to constructors.
  if (/"emitDecoratorMetadata"\s*:\s*true/.test(readTsconfig(project)))
    console.error("warning: the build ignores `emitDecoratorMetadata`; name each type, as in `@Inject(Prices)`");

  // Lowering is a second step, because esbuild refuses to lower `await` outside of a function. By now, `bundle` has
  // wrapped all code in one.
  //
  // ES modules expect strict mode, but CommonJS files may break in it, and a bundle has only one mode.
  const isCommonJs = ([file, { format }]) => format === "cjs" && !file.startsWith("external:");
  const banner = Object.entries(bundled.metafile.inputs).some(isCommonJs) ? "" : '"use strict";';
  const { code, map } = await transform(bundled.outputFiles[0].text, {
    ...LOWERING,
    banner,
    sourcemap: true,
    sourcesContent: false,
  });

  const folder = path.join(work, "files", ".pumphouse");
  fs.mkdirSync(folder, { recursive: true });
  fs.writeFileSync(path.join(folder, "handler.js"), finishLowering(markDestructuring(code, map)));
  writePlaces(path.join(folder, "handler"), map);
  return imports.libraries;
}

/**
 * Without this, QuickJS would report an error in `const { a } = b` at the line of the previous statement.
 *
 * So we put the statement `0;` on the same line. It replaces two spaces of indentation, so that the source map's
 * columns stay right.
 */
function markDestructuring(code, sourceMap) {
  const map = new SourceMap(JSON.parse(sourceMap));
  const mark = (text, line) => {
    const indent = /^ {2,}(?=(const|let) [[{])/.exec(text)?.[0].length;
    if (!indent) return text;
    // A line of a long string may look the same, and must not change. Only code has an entry in the source map for the
    // bracket after `const`.
    const { generatedLine, generatedColumn } = map.findEntry(line, indent + text.trimStart().indexOf(" ") + 1);
    return generatedLine === line && generatedColumn > indent ? `0;${text.slice(2)}` : text;
  };
  return code.split("\n").map(mark).join("\n");
}

/**
 * The bundle is a script that passes a function and the entry point to `__define_handler`. `load` in engine/main.js
 * calls that function, which runs the project's modules and passes the handler to `__export_handler`.
 */
function bundle(project, work, { file, name, signature }, imports) {
  // With `entry.default` instead of `Reflect.get`, esbuild would warn about an ES module that has no default export.
  const contents = `import * as entry from ${JSON.stringify(`./${file}`)};
    const name = ${JSON.stringify(name)};
    __export_handler(entry[name] ?? Reflect.get(entry, "default")?.[name]);`;

  return buildWithComputedImports({
    ...likeNode(project, work),
    stdin: { contents, resolveDir: project },
    outfile: "handler.js",
    format: "esm",
    sourcemap: "inline",
    banner: { js: "__define_handler(async function (require, __export_handler) {" },
    footer: { js: `}, ${JSON.stringify({ name, signature })});` },
    plugins: [failingImports(), externalImports(project, imports), filePaths(project)],
  }).catch(explainFailure);
}

/**
 * A plugin that leaves libraries and Node's modules out of the bundle, because the snapshot has them. It adds the names
 * that it meets to `libraries` and `missing`.
 *
 * Each such import leads to a tiny generated module that calls the runtime's `require`, as `__require_external`. The
 * module is in the namespace "external" for `require()`, and in "external-module" for `import`.
 */
const externalImports = (project, { libraries, missing }) => ({
  name: "imports",
  setup(builder) {
    const refuse = (text) => ({ errors: [{ text }] });
    // We put the path in quotes for two reasons. `onLoad` below pastes it into code as a string. And if the path ended
    // in `.mjs`, esbuild would treat our generated CommonJS module as an ES module.
    const external = (name, kind) => ({
      path: JSON.stringify(name),
      namespace: kind === "require-call" ? "external" : "external-module",
    });

    // The filter matches names of packages, and not paths.
    builder.onResolve(
      { filter: /^[^./]/ },
      async ({ path: name, kind, importer, resolveDir, namespace, pluginData }) => {
        // Our own call of `builder.resolve` below comes here again.
        if (pluginData === "inner") return undefined;
        // An "external-module" has one import, the placeholder in `export * from "exports"` below. We resolve it to
        // the same library in the namespace "external".
        if (namespace === "external-module") return { path: importer, namespace: "external" };
        if (name === "pumphouse" || isReplaced(name) || isBuiltin(name))
          return refuseModule(name) ? refuse(refuseModule(name)) : external(name, kind);

        const found = await builder.resolve(name, { kind, importer, resolveDir, pluginData: "inner" });
        if (!found.path && missing && name.startsWith("@aws-sdk/")) {
          missing.add(name.split("/", 2).join("/"));
          return external(name, kind);
        }
        // An alias or a package of the same workspace is the project's own code. esbuild bundles it, or reports that it
        // is missing.
        if (!found.path.includes("/node_modules/")) return undefined;

        const refusal = refusePackage(found.path);
        if (refusal) return (await isGuarded({ path: name, importer, kind })) ? failing(refusal) : refuse(refusal);

        const library = `./${path.relative(project, found.path)}`;
        libraries.set(library, [...(libraries.get(library) ?? []), { path: name, importer, kind }]);
        return external(library, kind);
      },
    );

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

/**
 * A plugin that gives each file its own `__dirname`, `__filename` and `import.meta`. A bundle has none of them, so code
 * couldn't find the data files next to it. In an instance, the project's folder is `/`.
 */
const filePaths = (project) => ({
  name: "paths",
  setup(builder) {
    builder.onLoad({ filter: /\.[cm]?[jt]s$/, namespace: "file" }, async ({ path: file }) => {
      const text = readSource(file);
      if (!/__dirname|__filename|import\.meta/.test(text)) return undefined;

      const filename = path.join("/", path.relative(project, file));
      const dirname = path.dirname(filename);
      const values = {
        __filename: filename,
        __dirname: dirname,
        "import.meta": { url: `file://${encodeURI(filename)}`, filename, dirname },
      };
      const define = Object.fromEntries(Object.entries(values).map(([name, value]) => [name, JSON.stringify(value)]));
      const loader = file.endsWith("ts") ? "ts" : "js";
      const { code } = await transform(text, { define, loader, sourcefile: path.basename(file), sourcemap: "inline" });
      return { contents: code, loader: "js" };
    });
  },
});
