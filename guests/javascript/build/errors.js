// The errors that a build shows to its user.

/** A problem that the project's author can fix. It's printed without a stack trace. */
export class BuildError extends Error {
  /** The imports that weren't found, if that is the problem. */
  unresolved = [];
  /** The `file` and `line` of each of esbuild's errors. */
  locations = [];
}

/** Returns the import that an error of esbuild is about, if it wasn't found. */
export const unresolvedName = ({ text }) => /^Could not resolve "(.*)"$/.exec(text)?.[1];

/** Returns the folder of a computed import, such as `require("./build/" + name)`, if the error is about one. */
export const missingFolder = ({ text }) => /^Could not resolve (?:require|import)\("([^*]*)\//.exec(text)?.[1];

export function describe({ text, location }) {
  // UTF-16 begins with one of these bytes. Node.js can't read such a file either.
  if (/^Unexpected "\\xf[ef]"/.test(text)) text = "the file isn't UTF-8; save it as UTF-8";
  return text + (location ? ` (${location.file}:${location.line})` : "");
}

/** Describes an error of esbuild. For a missing package it adds advice, which esbuild doesn't give. */
export function advise(error) {
  const isPackage = /^(@[^/]+\/)?\w/.test(unresolvedName(error) ?? "");
  return describe(error) + (isPackage ? "; add its package to package.json" : "");
}

/**
 * Throws a failure of esbuild as a `BuildError`. Each distinct error appears once, with the first place that has it.
 */
export function explainFailure(failure) {
  if (!failure.errors) throw failure;

  const errors = failure.errors.filter((error, at, all) => all.findIndex(({ text }) => text === error.text) === at);
  const unresolved = errors.map(unresolvedName).filter(Boolean);
  const locations = failure.errors.flatMap(({ location }) => location ?? []);
  throw Object.assign(new BuildError(errors.map(advise).join("\n")), { unresolved, locations });
}
