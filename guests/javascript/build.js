// Builds a project for `pumphouse build`: node build.js PROJECT WORK TOOLS [ENTRY]
//
// WORK is the project's folder for intermediate results, and TOOLS a folder that all projects share. ENTRY names the
// handler's function, as in `src/index.handler`. `pumphouse build` joins two results into the final component:
//
//   WORK/component.wasm  the snapshot: the engine's memory, with our runtime and the libraries already loaded
//   WORK/files/          files that an instance can read, among them the handler's own code
//
// So a change to the handler's own code needs no new snapshot. engine/main.js describes what runs in the component.
//
// Before this script runs, `pumphouse build` writes WORK/own-files.txt, which lists the project's files that the
// component will contain. Afterwards it reads WORK/package-sizes.json.
//
// The steps are in build/:
//
//   install.js   installs our tools and the project's packages
//   entry.js     finds the handler's function
//   handler.js   bundles the project's own code with esbuild; refusals.js names the imports that can't work
//   snapshot.js  bundles the runtime and the libraries, and lets componentize-qjs make the snapshot
//   sharing.js   changes the snapshot with wasm.js, so that instances can share its memory
//   loadable.js  adds the files that code may read, or load by a computed name
//   intl.js      adds the code and the data for `Intl`
//
// handler.js and snapshot.js, the two bundling steps, also use:
//
// - lowering.js, which rewrites `async` functions;
// - scope.js, which gives each file its own `require` and `__dirname`;
// - places.js, which writes tables for stack traces;
// - unusable.js and optional.js, which let some imports fail only when they run;
// - libraries.js, which reads the entries in libraries/;
// - patches.js, which applies their patches, and patch-check.js, which fails if a needed one doesn't fit;
// - umd.js, which handles an old module format;
// - decorators.js, which handles an option of TypeScript.
import { BuildError } from "./build/errors.js";
import {
  installDependencies,
  installTools,
  isMissingDevDependency,
  removeIncompleteProvided,
} from "./build/install.js";

const [project, work, tools, entry] = process.argv.slice(2);

try {
  if (parseInt(process.versions.node) < 20)
    throw new BuildError(`Node ${process.versions.node} is too old; install 20 or later`);
  installTools(tools);
  installDependencies(project);
  removeIncompleteProvided(work);

  // These import esbuild, so they can't be loaded before `installTools` has run.
  const { findEntry } = await import("./build/entry.js");
  const { bundleHandler, writeHandler } = await import("./build/handler.js");
  const { updateIntl } = await import("./build/intl.js");
  const { updateSnapshot } = await import("./build/snapshot.js");

  const found = await findEntry(project, entry);
  async function bundle() {
    const handler = await bundleHandler(project, work, found);
    const libraries = await updateSnapshot(project, work, handler);
    const intlUse = await writeHandler(project, work, found, handler, libraries);
    await updateIntl(work, [intlUse, libraries.intlUse]);
  }
  await bundle().catch((error) => {
    // We may have skipped `devDependencies`, but projects that bundle their code often list all packages there. If one
    // of those is missing, install them and try again.
    if (!error.unresolved?.some((name) => isMissingDevDependency(project, name))) throw error;
    installDependencies(project, { withDev: true });
    return bundle();
  });
} catch (error) {
  if (!(error instanceof BuildError)) throw error;
  console.error(`error: ${error.message}`);
  process.exit(1);
}
