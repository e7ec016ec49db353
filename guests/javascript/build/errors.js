// The errors that a build shows to its user.

/** A problem that the project's author can fix. It's printed without a stack trace. */
export class BuildError extends Error {}

const MAX_SHOWN = 5;

export const describe = ({ text, location }) => text + (location ? ` (${location.file}:${location.line})` : "");

/** Throws esbuild's errors in a few lines. */
export function explainFailure(failure) {
  if (!failure.errors) throw failure;

  const lines = failure.errors.slice(0, MAX_SHOWN).map(describe);
  if (failure.errors.length > MAX_SHOWN) lines.push(`and ${failure.errors.length - MAX_SHOWN} more errors`);
  throw new BuildError(lines.join("\n"));
}
