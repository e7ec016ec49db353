// Where the component keeps the files of packages, and the modules that aren't bundled. ../build/loadable.js writes them.

/**
 * This folder has each file of a package, under its whole path. files.js looks here for all paths in `node_modules`.
 */
export const PACKAGES_FOLDER = "/.pumphouse/packages";
/**
 * This folder has copies of the project's modules in which `async` is rewritten. The originals keep their own paths.
 */
export const PROJECT_FOLDER = "/.pumphouse/project";

/**
 * The first bytes of a file that doesn't have its original contents. If nothing follows, the build has left the
 * contents out. Otherwise the file is a module, and three parts follow:
 *
 * 1. a list in JSON, with the original line number for each line of code;
 * 2. a line feed;
 * 3. the code, as CommonJS.
 */
export const MODULE_MARK = "\0pumphouse\0";

/** Returns the folder of the package that has this file, or undefined for a file of the project. */
export const packageOf = (file) => /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file)?.[0];
