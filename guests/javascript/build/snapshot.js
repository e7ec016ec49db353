// Builds the snapshot: the JavaScript engine with our runtime and the handler's libraries already loaded into its
// memory. Every instance starts from it. We build it again only when the runtime or the libraries change.
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";

import { build } from "esbuild";

import { BuildError, explainFailure } from "./errors.js";
import { likeNode } from "./handler.js";
import { BUILDER, lockFiles } from "./install.js";
import { findIntlUse } from "./intl.js";
import { LIBRARIES, PROVIDED_MODULES, RUNTIME_ENTRY } from "./libraries.js";
import { LoadablePackages, listDependencies } from "./loadable.js";
import { LOWERING, finishLowering, registerModules } from "./lowering.js";
import { buildLibraries } from "./optional.js";
import { createPatcher } from "./patches.js";
import { writePlaces } from "./places.js";
import { listIndirectRefusals, nameOfPackage } from "./refusals.js";
import { createScopes, instancePath } from "./scope.js";
import { share } from "./sharing.js";
import { revealUmdImports } from "./umd.js";

/**
 * Options for esbuild that make the snapshot smaller. QuickJS keeps each function's source text in memory. That text
 * includes inner functions, so nested code is stored several times.
 */
const COMPACT = { minifyWhitespace: true, lineLimit: 500, legalComments: "none" };

const quote = JSON.stringify;

/** The module that componentize-qjs runs before it takes the snapshot. It has the exports of wit/javascript.wit. */
const MAIN = `import { checkLoad, createHandler, handleBatch, runLastCall } from "./runtime.js";
import libraries, { index } from "./libraries.js";
export const incomingHandler = createHandler(libraries, index);
export const batchHandler = { handleBatch };
export const loader = { load: checkLoad };
export const lastCall = { run: runLastCall };
// The snapshot's objects are never freed (see build/sharing.js), so garbage must go now.
__cqjs.runGc();`;

/**
 * Builds the snapshot, unless it is up to date. `handler` is the result of `bundleHandler`. Returns
 * `{ isLoading, intlUse }`: whether a library loads modules by computed names, and how the libraries use `Intl`.
 */
export async function updateSnapshot(project, work, handler) {
  const wanted = [listImports(handler.requests), handler.names, listDependencies(project)];
  const [record, component] = [path.join(work, "snapshot.json"), path.join(work, "component.wasm")];
  const previous = fs.existsSync(record) && fs.existsSync(component) && JSON.parse(fs.readFileSync(record, "utf8"));
  if (previous && previous.fingerprint === fingerprint(project, wanted, previous.inputs)) return previous;

  console.error("building the runtime and the libraries (again only when they change)");
  fs.rmSync(record, { force: true });
  const modules = path.join(work, "modules");
  fs.mkdirSync(modules, { recursive: true });
  fs.writeFileSync(path.join(modules, "main.js"), MAIN);
  fs.writeFileSync(path.join(modules, "runtime.js"), await bundleRuntime());
  const { code, inputs, isLoading } = await bundleLibraries(project, work, handler);
  fs.writeFileSync(path.join(modules, "libraries.js"), code);

  const { componentize } = await import("componentize-qjs");
  const options = {
    witPath: path.join(BUILDER, "wit"),
    jsSource: MAIN,
    jsPath: path.join(modules, "main.js"),
    moduleRoot: modules,
    sync: true,
  };
  const built = await componentize(options).catch((error) => {
    throw new BuildError(`can't load the libraries: ${error.message.split("\n").slice(0, 8).join("\n")}`);
  });
  fs.writeFileSync(component, share(built.component));

  const result = { isLoading, intlUse: findIntlUse(code, { isLibrary: true }) };
  fs.writeFileSync(record, JSON.stringify({ ...result, inputs, fingerprint: fingerprint(project, wanted, inputs) }));
  return result;
}

/** Returns pairs of a name that the handler imports, and the library's file. */
function listImports(requests) {
  const pairs = [...requests].flatMap(([file, imports]) => imports.map(({ path: name }) => `${name}\n${file}`));
  return [...new Set(pairs)].sort().map((pair) => pair.split("\n"));
}

/** Returns a digest of everything that affects the snapshot. `inputs` are the libraries' files in the component. */
function fingerprint(project, wanted, inputs) {
  const hash = createHash("sha256")
    .update(JSON.stringify(wanted))
    .update(fs.readFileSync(path.join(BUILDER, "package-lock.json")));
  for (const folder of ["build", "engine", "libraries", "platform", "sdk", "triggers", "wit"]) {
    const files = fs
      .readdirSync(path.join(BUILDER, folder), { recursive: true })
      .map((name) => path.join(BUILDER, folder, name));
    for (const file of files.sort()) if (fs.statSync(file).isFile()) hash.update(fs.readFileSync(file));
  }

  // pnpm installs a new version next to the old one. So after an update, only the lock file may show a change.
  for (const file of lockFiles(project)) hash.update(fs.readFileSync(file));

  for (const input of inputs) {
    const status = fs.statSync(path.join(project, input), { throwIfNoEntry: false });
    hash.update(`${status?.size} ${status?.mtimeMs}\n`);
  }
  return hash.digest("hex");
}

async function bundleRuntime() {
  const { outputFiles } = await build({
    ...LOWERING,
    ...COMPACT,
    absWorkingDir: BUILDER,
    stdin: { contents: RUNTIME_ENTRY, resolveDir: BUILDER },
    bundle: true,
    format: "esm",
    external: ["wasi:*", "pumphouse:*"],
    // "pumphouse" is for ../sdk/package.json, and "module" is esbuild's default.
    conditions: ["pumphouse", "module"],
    plugins: [ownModules],
    // Our node_modules is a link (see install.js). Without this, the bundle would contain the path of its target.
    preserveSymlinks: true,
    // Otherwise a tsconfig.json in a parent folder would apply to the runtime too.
    tsconfigRaw: {},
    define: { "process.env.NODE_ENV": '"production"', "process.env.NODE_DEBUG": "undefined" },
    write: false,
    logLevel: "silent",
  }).catch(explainFailure);
  return finishLowering(outputFiles[0].text);
}

/**
 * A plugin for the packages that the runtime uses. They were made for browsers, and would bring their own `process`,
 * `AbortController` and query string parser. They get the runtime's instead.
 */
const ownModules = {
  name: "own modules",
  setup(builder) {
    const modules = { "abort-controller": "globalThis", process: "globalThis.process", stream: "{}" };
    builder.onResolve({ filter: /^(abort-controller|process|stream)\/?$/ }, ({ path: name }) => ({
      path: name.replace("/", ""),
      namespace: "own",
    }));
    builder.onLoad({ filter: /./, namespace: "own" }, ({ path: name }) => ({
      contents: `module.exports = ${modules[name]};`,
    }));
    builder.onResolve({ filter: /^qs$/ }, () => ({ path: path.join(BUILDER, "platform/node/querystring.js") }));
  },
};

/**
 * A plugin that leaves native addons out of the bundle, so that the runtime refuses them if they are loaded. It
 * resolves the name first, because an import such as "Arrow.node" may lead to a JavaScript file.
 */
const nativeAddons = {
  name: "native addons",
  setup(builder) {
    builder.onResolve({ filter: /\.node$/ }, async ({ path: name, kind, resolveDir, pluginData }) => {
      if (pluginData === "inner") return undefined;
      const found = await builder.resolve(name, { kind, resolveDir, pluginData: "inner" });
      return found.path && !found.path.endsWith(".node") ? undefined : { path: name, external: true };
    });
  },
};

/**
 * Bundles the libraries into one function, which returns a loader for each library. Each call of that function starts
 * with nothing loaded, which lets engine/libraries.js discard libraries and load them again.
 */
async function bundleLibraries(project, work, { requests, names }) {
  const files = path.join(work, "files", ".pumphouse");
  fs.rmSync(path.join(files, "data"), { recursive: true, force: true });
  fs.mkdirSync(files, { recursive: true });

  /** Adds a data file to the component, and returns the path at which an instance can read it. */
  function writeDataFile(name, text) {
    fs.mkdirSync(path.join(files, "data"), { recursive: true });
    fs.writeFileSync(path.join(files, "data", name), text);
    return `/.pumphouse/data/${name}`;
  }

  const imported = [...requests.keys()].sort();
  const plugins = LIBRARIES.flatMap((library) => library.plugins?.({ writeDataFile }) ?? []);
  const patcher = createPatcher(project, imported);
  const scopes = createScopes(project, async (code, file) => revealUmdImports(await patcher.apply(code, file)));
  const options = {
    ...likeNode(project, work),
    ...LOWERING,
    ...COMPACT,
    outfile: "libraries.js",
    format: "cjs",
    sourcemap: "external",
    banner: { js: "export default function (require, module) {" },
    footer: { js: "return module.exports; }" },
    external: ["pumphouse", ...PROVIDED_MODULES],
    plugins: [...plugins, nativeAddons, scopes.plugin],
  };

  const loadable = new LoadablePackages(project, likeNode(project, work), listImports(requests));
  await loadable.addNames(project, names);
  let built;
  // Packages that load modules by computed names make us add more packages, which may do the same. So we repeat until
  // nothing is added.
  do {
    const rows = (files, toKey) => files.map((file) => `${quote(toKey(file))}: () => require(${quote(file)})`);
    const contents = `module.exports = {
      imported: { ${rows(imported, (file) => file)} },
      byPath: { ${rows(loadable.listFiles(), (file) => instancePath(project, file))} },
    };`;
    built = await buildLibraries({ ...options, stdin: { contents, resolveDir: project } }, requests);
  } while (await loadable.searchPackages(built.metafile, scopes.loading));

  const { outputFiles, metafile, notes } = built;
  patcher.check(metafile);
  for (const note of [...notes, ...listIndirectRefusals(metafile)]) console.error(`warning: ${note}`);
  fs.writeFileSync(path.join(work, "package-sizes.json"), quote(measurePackages(metafile)));
  const copied = await loadable.copyFiles(work, metafile, scopes.locating);

  const output = (ending) => outputFiles.find((file) => file.path.endsWith(ending)).text;
  writePlaces(path.join(files, "libraries"), output(".map"));
  return {
    code: `${registerModules(finishLowering(output(".js")))}\nexport const index = ${quote(loadable.createIndex())};`,
    inputs: [...Object.keys(metafile.inputs), ...copied],
    isLoading: loadable.hasLoadingPackage,
  };
}

/** Returns the bytes that each package has in the bundle, by its name. */
function measurePackages({ outputs }) {
  const sizes = Object.create(null);
  for (const [file, { bytesInOutput }] of Object.values(outputs).flatMap(({ inputs }) => Object.entries(inputs))) {
    const name = nameOfPackage(file);
    if (name) sizes[name] = (sizes[name] ?? 0) + bytesInOutput;
  }
  return sizes;
}
