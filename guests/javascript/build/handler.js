// Bundles the project's own code into one file, which each instance runs when it starts. Libraries stay out of this
// bundle. They go into the snapshot, the prepared memory from which every instance starts (see snapshot.js).
//
// A "computed name" is an argument of `require` or `import()` that isn't a literal, so that esbuild can't follow it.
import fs from "node:fs";
import { SourceMap, isBuiltin } from "node:module";
import path from "node:path";

import { build, transform } from "esbuild";

import { compileDecorators } from "./decorators.js";
import { describe, explainFailure } from "./errors.js";
import { installProvided, providedModules } from "./install.js";
import { findIntlUse } from "./intl.js";
import { isReplaced } from "./libraries.js";
import { copyPath, copyProjectModules, findNames, isCode, listDependencies } from "./loadable.js";
import { LOWERING, finishLowering, registerModules } from "./lowering.js";
import { writePlaces } from "./places.js";
import { refuseModule, refusePackage } from "./refusals.js";
import { createScopes, instancePath } from "./scope.js";
import { failing, failingImports, isGuarded } from "./unusable.js";

const USE_STRICT = /^(#!.*)?(\s|\/\*[^]*?\*\/|\/\/.*\n)*["']use strict["']/;

/** The name of the module that `projectLoaders` generates. */
const LOADERS = "generated:loaders";

/** Options that let esbuild resolve imports as Node does. */
export const likeNode = (project, work) => ({
  absWorkingDir: project,
  bundle: true,
  platform: "node",
  // Without a list, esbuild would also use the condition "module" in a package's `exports`, which Node ignores.
  conditions: [],
  // Lambda functions often share code through a folder outside of the project. Their zip files put that code next to
  // the function's packages, so its imports must find those packages here too.
  nodePaths: [path.join(project, "node_modules"), providedModules(work)],
  // esbuild renames classes and functions whose names collide. Code uses those names, as in `this.constructor.name`.
  keepNames: true,
  metafile: true,
  sourcesContent: false,
  write: false,
  logLevel: "silent",
});

/**
 * Bundles the code, to find out what it needs. Returns:
 *
 * - `requests`, a map from each library's file, relative to the project, to the code's imports of it;
 * - `names`, the dependencies that it may load by computed names;
 * - `bundled`, esbuild's result, for `writeHandler`.
 */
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

  const { locating, loading } = bundled.scopes;
  const naming = loading.size > 0 ? [...loading, ...listProjectModules(project, work)] : [...locating];
  return { requests: imports.libraries, names: findNames(naming, listDependencies(project)), bundled };
}

function listProjectFiles(project, work) {
  const files = fs.readFileSync(path.join(work, "own-files.txt"), "utf8").split("\n");
  return files.map((file) => path.join(project, file));
}

/** Leaves out unit tests. Vitest would find their copies in the work folder, and try to run them. */
const listProjectModules = (project, work) =>
  listProjectFiles(project, work).filter((file) => isCode(file) && !/\.(test|spec)\.\w+$/.test(file));

/**
 * Whether every file in a folder may go into the component. For `require("./config/" + name)`, esbuild bundles the
 * whole folder, including files that the component must leave out, such as one with passwords. Inside the project, only
 * the files in own-files.txt are allowed (see ../build.js). Outside of it, we have no such list, so we refuse only
 * hidden files and links.
 */
function hasOnlyPublicFiles(project, work, folder) {
  const own = new Set(listProjectFiles(project, work));
  return fs.readdirSync(folder, { withFileTypes: true }).every((entry) => {
    const file = path.join(folder, entry.name);
    if (entry.isDirectory()) return !entry.name.startsWith(".") && hasOnlyPublicFiles(project, work, file);
    return file.startsWith(`${project}/`) ? own.has(file) : entry.isFile() && !entry.name.startsWith(".");
  });
}

/**
 * Returns a stub that replaces a file in the bundle, and runs a separate copy of that file. The stub repeats the file's
 * `imports`, so that esbuild still bundles them.
 */
function runSeparately(project, { file, imports }) {
  const quote = JSON.stringify;
  const names = imports.filter((it) => it.kind === "require-call" && !it.external).flatMap((it) => it.original ?? []);
  const rows = [...new Set(names)].map((name) => `${quote(name)}: () => require(${quote(name)})`);
  const options = `{ copy: ${quote(copyPath(project, file))}, imports: { ${rows} } }`;
  return `__run_module(${quote(instancePath(project, file))}, module, ${options});`;
}

/** Writes the bundle, and the modules that it may load later. Returns how all of them use `Intl`. */
export async function writeHandler(project, work, entry, { bundled }, libraries) {
  const inputs = Object.entries(bundled.metafile.inputs)
    .map(([file, input]) => ({ ...input, file: path.resolve(project, file) }))
    .filter(({ file }) => fs.existsSync(file));
  const files = inputs.map(({ file }) => file);

  // A bundle is in strict mode as a whole, or not at all, and ES modules need strict mode. So if there are any, the
  // CommonJS files without "use strict" must run outside of the bundle.
  const isStrict = inputs.some(({ format }) => format === "esm");
  const isSloppy = ({ file, format }) => format === "cjs" && !USE_STRICT.test(fs.readFileSync(file, "utf8"));
  const separate = isStrict ? inputs.filter(isSloppy) : [];

  const isLoading = separate.length > 0 || bundled.scopes.loading.size > 0 || libraries.isLoading;
  const unbundled = isLoading ? listProjectModules(project, work).filter((file) => !files.includes(file)) : [];
  await copyProjectModules(project, work, [...separate.map(({ file }) => file), ...unbundled]);
  const replaced = new Map(separate.map((input) => [input.file, runSeparately(project, input)]));
  if (isLoading) bundled = await bundleWithLoaders(project, work, entry, files, replaced);

  // Lowering (rewriting `async` to generators) is a second step, because esbuild refuses to lower `await` outside of a
  // function. By now, `bundle` has wrapped all code in a function.
  const { code, map } = await transform(bundled.outputFiles[0].text, {
    ...LOWERING,
    banner: isStrict ? '"use strict";' : "",
    sourcemap: true,
    sourcesContent: false,
  });

  const folder = path.join(work, "files", ".pumphouse");
  fs.mkdirSync(folder, { recursive: true });
  fs.writeFileSync(path.join(folder, "handler.js"), registerModules(finishLowering(markDestructuring(code, map))));
  writePlaces(path.join(folder, "handler"), map);

  const sources = [...files, ...unbundled].map((file) => fs.readFileSync(file, "utf8"));
  return findIntlUse(sources.join("\n"), { isLibrary: false });
}

/**
 * Bundles again, with a loader for each of `files`, so that a computed name can find the bundled modules. `replaced`
 * maps some of the files to code that replaces them.
 */
async function bundleWithLoaders(project, work, entry, files, replaced) {
  try {
    return await bundle(project, work, entry, { libraries: new Map() }, { files, replaced });
  } catch (error) {
    // `require` can't load a module that awaits at its top level, so esbuild refuses its loader. The generated module
    // has one line for each file, so the errors' line numbers tell us which files must do without a loader.
    const lines = error.locations?.filter(({ file }) => file === LOADERS).map(({ line }) => line) ?? [];
    if (lines.length === 0) throw error;
    const others = files.filter((_, index) => !lines.includes(index + 1));
    return bundleWithLoaders(project, work, entry, others, replaced);
  }
}

/**
 * Works around QuickJS, which reports an error in `const { a } = b` at the line of the previous statement.
 *
 * We put the statement `0;` before it on the same line, so that the previous statement has the right line number. `0;`
 * replaces two spaces of indentation, so that the source map's columns stay right.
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
 * Runs esbuild on the project's code. The resulting script works in three steps:
 *
 * 1. It passes a function with all the code, and the entry point, to `__define_handler`.
 * 2. `load` in engine/main.js calls that function, which runs the project's modules.
 * 3. That function gives `__export_handler` a callback that looks up the entry file's exports by name.
 */
async function bundle(project, work, { file, name, signature }, imports, loadable) {
  // With `entry.default` instead of `Reflect.get`, esbuild would warn about an ES module that has no default export.
  const contents = `${loadable ? `import "${LOADERS}";` : ""}
    import * as entry from ${JSON.stringify(`./${file}`)};
    __export_handler((name) => entry[name] ?? Reflect.get(entry, "default")?.[name]);`;

  const change = (code, file) => loadable?.replaced.get(file) ?? compileDecorators(project, file, code);
  const scopes = createScopes(project, change, (folder) => hasOnlyPublicFiles(project, work, folder));

  const bundled = await build({
    ...likeNode(project, work),
    stdin: { contents, resolveDir: project },
    outfile: "handler.js",
    format: "esm",
    sourcemap: "inline",
    banner: { js: "__define_handler(async function (require, __export_handler) {" },
    footer: { js: `}, ${JSON.stringify({ name, signature })});` },
    plugins: [
      projectLoaders(project, loadable?.files),
      failingImports(),
      externalImports(project, imports),
      scopes.plugin,
    ],
  }).catch(explainFailure);
  return { ...bundled, scopes };
}

/**
 * A plugin that generates a module with one line for each file. Each line gives ../engine/modules.js a loader: a
 * function that runs the file and returns its exports.
 */
const projectLoaders = (project, files) => ({
  name: "loaders",
  setup(builder) {
    const quote = JSON.stringify;
    const toLine = (file) => `__add_loaders({ ${quote(instancePath(project, file))}: () => require(${quote(file)}) });`;
    builder.onResolve({ filter: new RegExp(`^${LOADERS}$`) }, () => ({ path: "loaders", namespace: "generated" }));
    builder.onLoad({ filter: /./, namespace: "generated" }, () => ({
      contents: files.map(toLine).join("\n"),
      resolveDir: project,
    }));
  },
});

/**
 * A plugin that leaves libraries and Node's modules out of the bundle, because the snapshot has them. It records each
 * imported library in `libraries`, and each package of the AWS SDK that isn't installed in `missing`.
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
        // Our own call of `builder.resolve` below invokes this callback again. Leave that request to esbuild.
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
