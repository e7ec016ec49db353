// Builds a project for `pumphouse build`: node build.js PROJECT WORK TOOLS [ENTRY]
//
// The component's code is a snapshot of the runtime and the libraries. The handler's own code is a file next to it.
import { BuildError } from "./build/errors.js";
import { installDependencies, installTools, removeIncompleteProvided } from "./build/install.js";

const [project, work, tools, entry] = process.argv.slice(2);

try {
  if (parseInt(process.versions.node) < 20) throw new BuildError(`Node ${process.versions.node} is too old; install 20 or later`);
  installTools(tools);
  installDependencies(project);
  removeIncompleteProvided(work);

  // These import the tools.
  const { findEntry } = await import("./build/entry.js");
  const { bundleHandler } = await import("./build/handler.js");
  const { updateSnapshot } = await import("./build/snapshot.js");

  const libraries = await bundleHandler(project, work, await findEntry(project, entry));
  await updateSnapshot(project, work, libraries);
} catch (error) {
  if (!(error instanceof BuildError)) throw error;
  console.error(`error: ${error.message}`);
  process.exit(1);
}
