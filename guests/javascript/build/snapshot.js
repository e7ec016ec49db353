// Builds the component's code: the engine, with the runtime and the libraries loaded. It's kept until they change.
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";

import { build } from "esbuild";

import { BuildError, explainFailure } from "./errors.js";
import { likeNode } from "./handler.js";
import { BUILDER, lockFiles } from "./install.js";
import { LIBRARIES, PROVIDED_MODULES, RUNTIME_ENTRY } from "./libraries.js";
import { LOWERING, finishLowering } from "./lowering.js";
import { buildLibraries } from "./optional.js";
import { createPatcher } from "./patches.js";
import { writePlaces } from "./places.js";
import { warnAboutIndirectImports } from "./refusals.js";
import { share } from "./sharing.js";
import { umdImports } from "./umd.js";

/**
 * Options for esbuild that make the snapshot smaller. QuickJS keeps each function's source text in memory. That text
 * includes inner functions, so nested code is stored several times.
 */
const COMPACT = { minifyWhitespace: true, lineLimit: 500, legalComments: "none" };

/** The module that componentize-qjs runs before it takes the snapshot. It has the exports of wit/javascript.wit. */
const MAIN = `import { checkLoad, createHandler, runLastCall } from "./runtime.js";
import libraries from "./libraries.js";
export const incomingHandler = createHandler(libraries);
export const loader = { load: checkLoad };
export const lastCall = { run: runLastCall };
// The snapshot's objects are never freed (see build/sharing.js), so garbage must go now.
__cqjs.runGc();`;

export async function updateSnapshot(project, work, requests) {
  const libraries = [...requests.keys()].sort();
  const [record, component] = [path.join(work, "snapshot.json"), path.join(work, "component.wasm")];
  const previous = fs.existsSync(record) && fs.existsSync(component) && JSON.parse(fs.readFileSync(record, "utf8"));
  if (previous && previous.fingerprint === fingerprint(project, libraries, previous.inputs)) return;

  console.error("building the runtime and the libraries (again only when they change)");
  fs.rmSync(record, { force: true });
  const modules = path.join(work, "modules");
  fs.mkdirSync(modules, { recursive: true });
  fs.writeFileSync(path.join(modules, "main.js"), MAIN);
  fs.writeFileSync(path.join(modules, "runtime.js"), await bundleRuntime());
  const { code, inputs } = await bundleLibraries(project, work, libraries, requests);
  warnAboutIndirectImports(inputs);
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
  fs.writeFileSync(record, JSON.stringify({ inputs, fingerprint: fingerprint(project, libraries, inputs) }));
}

/** A digest of all that affects the snapshot. `inputs` are the files that went into the libraries' bundle. */
function fingerprint(project, libraries, inputs) {
  const hash = createHash("sha256")
    .update(JSON.stringify(libraries))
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
 * A plugin for the packages that the runtime uses. They were made for browsers, and would bring a second `process`,
 * `AbortController` and parser for queries. They get ours instead.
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
 * The bundle is a function that returns a loader for each library. Each call starts with nothing loaded, which lets
 * engine/libraries.js discard libraries and load them again.
 */
async function bundleLibraries(project, work, libraries, requests) {
  const files = path.join(work, "files", ".pumphouse");
  fs.rmSync(path.join(files, "data"), { recursive: true, force: true });

  /** Returns the path at which an instance can read the file. */
  function writeDataFile(name, text) {
    fs.mkdirSync(path.join(files, "data"), { recursive: true });
    fs.writeFileSync(path.join(files, "data", name), text);
    return `/.pumphouse/data/${name}`;
  }

  const plugins = LIBRARIES.flatMap((library) => library.plugins?.({ writeDataFile }) ?? []);
  const patcher = createPatcher(project, libraries);
  const rows = libraries.map((file) => JSON.stringify(file)).map((file) => `${file}: () => require(${file})`);
  const options = {
    ...likeNode(project, work),
    ...LOWERING,
    ...COMPACT,
    stdin: { contents: `module.exports = { ${rows.join(",\n")} };`, resolveDir: project },
    outfile: "libraries.js",
    format: "cjs",
    sourcemap: "external",
    banner: { js: "export default function (require, module) {" },
    footer: { js: "return module.exports; }" },
    define: {
      __dirname: '"/node_modules"',
      __filename: '"/node_modules/index.js"',
      "import.meta.url": '"file:///node_modules/index.js"',
    },
    external: ["*.node", "pumphouse", ...PROVIDED_MODULES],
    plugins: [patcher.plugin, ...plugins, umdImports],
  };
  const { outputFiles, metafile } = await buildLibraries(options, requests);
  patcher.check(metafile);

  const output = (ending) => outputFiles.find((file) => file.path.endsWith(ending)).text;
  writePlaces(path.join(files, "libraries"), output(".map"));
  return { code: finishLowering(output(".js")), inputs: Object.keys(metafile.inputs) };
}
