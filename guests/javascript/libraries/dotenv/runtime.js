// Gives the package dotenv the handler's variables in place of the file `.env`, which the build never bundles.
//
// Without this, code that reads its settings from the result of `dotenv.config()` would get an error instead.
import { hooks } from "../../engine/hooks.js";

hooks.exportWrappers.push((exported, file, importedFiles) =>
  needsEnvFile(file, importedFiles) ? withEnvFile(exported) : exported,
);

/**
 * Whether `file` belongs to dotenv, and should get our change. It shouldn't if the handler also uses dotenv-expand,
 * which would treat a `$` in a value as a reference, and change the variable.
 */
const needsEnvFile = (file, importedFiles) =>
  isIn("dotenv", file) && !importedFiles.some((other) => isIn("dotenv-expand", other));

const isIn = (name, file) => file.includes(`/node_modules/${name}/`);

/**
 * Returns a copy of dotenv whose `config()` returns the environment variables if `.env` is missing. Only the handler's
 * own code gets this copy. The values don't pass through dotenv's parser, so they stay exact.
 */
function withEnvFile(dotenv) {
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
