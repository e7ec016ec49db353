// Where the component keeps the files of packages, and the modules that aren't bundled. ../build/loadable.js writes them.

/** Has each file of a package under its whole path. files.js looks there for all paths in `node_modules`. */
export const PACKAGES_FOLDER = "/.pumphouse/packages";
/** Has the lowered copies of the project's modules. The originals are at their own paths. */
export const PROJECT_FOLDER = "/.pumphouse/project";

/**
 * Starts a file that doesn't have its original contents. If nothing follows, the build has left the contents out.
 * Otherwise it is a module: a list in JSON with the original line for each line of code, a line feed, and that code as
 * CommonJS.
 */
export const MODULE_MARK = "\0pumphouse\0";

/** Returns the folder of the package that has this file, or undefined for a file of the project. */
export const packageOf = (file) => /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file)?.[0];
