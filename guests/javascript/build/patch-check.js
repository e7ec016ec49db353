// Fails the build if a bundled package lacks a patch that it needs. ../libraries/README.md has the rules.
import fs from "node:fs";
import path from "node:path";

import { BuildError } from "./errors.js";
import { readManifest } from "./install.js";

/** Throws if a needed patch is missing. `misses` maps a file's absolute path to the patches that didn't fit it. */
export function checkPatches(project, metafile, libraries, misses) {
  const problems = [];
  const notes = new Set();

  for (const copy of listPackages(project, metafile)) {
    const relevant = libraries.filter((library) => isRelevant(library, copy));
    if (relevant.length === 0) continue;
    const { name = copy.name, version } = readManifest(copy.folder);
    // Skip a different package that an npm alias has installed under this name.
    if (name !== copy.name) continue;

    const problem = relevant.map((library) => findProblem(library, { ...copy, version }, misses)).find(Boolean);
    const place = path.relative(project, copy.folder);
    if (problem) problems.push(`  ${name} ${version ?? "of unknown version"} (${place}) ${problem}`);

    for (const { tested, patches } of relevant) {
      const isNewer = version && tested?.[name] && isOlder(tested[name], version);
      if (isNewer && patches.some((patch) => isForVersion(patch, version)))
        notes.add(`${name} ${version} (tested: ${tested[name]})`);
    }
  }

  if (problems.length > 0) {
    const heading = "these packages wouldn't work correctly in a handler:";
    const advice = "if another package installs one of them, change that package's version; `npm ls NAME` shows which";
    throw new BuildError([heading, ...problems.sort(), advice].join("\n"));
  }
  if (notes.size > 0)
    console.error(`note: the needed patches fit, but these versions are untested: ${[...notes].sort().join(", ")}`);
}

/** Returns `{ name, folder, files }` for each installed copy of a package that has code in the bundle. */
function listPackages(project, { outputs }) {
  const copies = new Map();
  // We read the outputs' `inputs`, because the metafile's top-level `inputs` also lists files that tree shaking has
  // removed.
  for (const [input, { bytesInOutput }] of Object.values(outputs).flatMap(({ inputs }) => Object.entries(inputs))) {
    const file = path.resolve(project, input);
    const [, folder, name] = /^(.*\/node_modules\/((?:@[^/]+\/)?[^/]+))\//.exec(file) ?? [];
    // An input may also be a module that a plugin has generated.
    if (!folder || bytesInOutput === 0 || !fs.existsSync(file)) continue;

    if (!copies.has(folder)) copies.set(folder, { name, folder, files: [] });
    copies.get(folder).files.push(file);
  }
  return [...copies.values()];
}

const isTested = ({ tested = {} }, name) => Object.hasOwn(tested, name);

const isRelevant = (library, { name, files }) =>
  isTested(library, name) || library.patches.some((patch) => files.some((file) => patch.file.test(file)));

/** Returns what is wrong with this copy of a package and what to install, or undefined. */
function findProblem(library, { name, version, folder, files }, misses) {
  const { tested, minVersion, patches } = library;
  const advice = isTested(library, name) ? `install ${tested[name]}, which we have tested` : "try another version";
  if (minVersion && isTested(library, name) && isOlder(version, minVersion.version))
    return `${minVersion.reason}; install ${minVersion.version} or later (we have tested ${tested[name]})`;

  for (const patch of patches.filter((patch) => !patch.isOptional && isForVersion(patch, version))) {
    const missed = files.find((file) => misses.get(file)?.includes(patch));
    if (missed) return `needs a patch that doesn't fit its ${path.relative(folder, missed)}; ${advice}`;

    // If the file exists but isn't in the bundle, the handler doesn't use that part of the package.
    const isTarget = (file) => patch.file.test(file);
    if (needsFile(library, patch, name) && !files.some(isTarget) && !listFiles(folder).some(isTarget))
      return `lacks a file that we need to patch; ${advice}`;
  }
  return undefined;
}

/**
 * Whether the package `name` must have a file that the patch matches. If the patch's `file` pattern names some of the
 * packages in `library.tested`, only those must. Otherwise all of them must.
 */
function needsFile(library, patch, name) {
  const pattern = patch.file.source.replaceAll("\\", "");
  const named = Object.keys(library.tested ?? {}).filter((other) => pattern.includes(`/${other}/`));
  return named.length > 0 ? named.includes(name) : isTested(library, name);
}

/** Lists a package's files, without the other packages that are installed inside it. */
function listFiles(folder) {
  return fs.readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const file = path.join(folder, entry.name);
    if (entry.name === "node_modules") return [];
    return entry.isDirectory() ? listFiles(file) : [file];
  });
}

const isForVersion = ({ neededFrom, neededBefore }, version) =>
  !(neededFrom && isOlder(version, neededFrom)) && (!neededBefore || isOlder(version, neededBefore));

/**
 * Whether `version` is older than `other`. A prerelease counts as its release, and an unknown version as the newest.
 */
function isOlder(version, other) {
  const release = (text) => String(text).split(/[-+]/)[0];
  return version !== undefined && release(version).localeCompare(release(other), "en", { numeric: true }) < 0;
}
