// Gives the package dotenv the handler's variables in place of the file `.env`, which the build never bundles.

/** dotenv-expand would take a `$` in a value for a reference, and change the variable. */
export const needsEnvFile = (library, all) => isIn("dotenv", library) && !all.some((other) => isIn("dotenv-expand", other));

const isIn = (name, file) => file.includes(`/node_modules/${name}/`);

/** Returns a copy, so that only the handler's own code gets it. No parser runs, so the values are exact. */
export function withEnvFile(dotenv) {
  if (typeof dotenv.config !== "function") return dotenv;

  function config(options) {
    const result = dotenv.config(options);
    if (result.error?.code !== "ENOENT" || !result.error.path.endsWith("/.env")) return result;

    const parsed = { ...process.env, ...result.parsed };
    if (options?.processEnv) dotenv.populate?.(options.processEnv, parsed, options);
    return { parsed };
  }
  return { ...dotenv, config };
}
