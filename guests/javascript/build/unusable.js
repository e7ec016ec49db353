// Lets an import that can't work fail when it runs, and not in the build.
//
// - A library may name a package that isn't installed, for a feature that the handler never uses.
// - A guarded import, such as one in a `try`, must throw if its module can't work, so that the code takes its fallback.
//
// ../platform/node/unsupported.js handles the remaining case: a library imports one of Node's unsupported modules
// without a guard.
import fs from "node:fs";

import { build } from "esbuild";

import { UNSUPPORTED } from "../platform/node/unsupported.js";
import { missingFolder, unresolvedName } from "./errors.js";
import { refuseModule } from "./refusals.js";

/**
 * Returns a result for `onResolve`: a module that throws this message when it is imported, like a missing one in Node.
 */
export const failing = (message) => ({ path: message, namespace: "failing" });

/** Returns code that replaces a file, and fails with this message, whether it is loaded with `import` or `require`. */
export function failingModule(message) {
  const name = JSON.stringify(`failing:${message}`);
  return `export * from ${name}; export { default } from ${name};`;
}

/**
 * The plugin that provides the modules of `failing`. It also resolves two kinds of imports to such modules: guarded
 * imports of Node's unsupported modules, and the names in `missing`.
 */
export const failingImports = (missing = new Map()) => ({
  name: "failing imports",
  setup(builder) {
    builder.onResolve({ filter: /^failing:/ }, ({ path }) => failing(path.slice("failing:".length)));

    const unsupported = new RegExp(`^(node:)?(${Object.keys(UNSUPPORTED).join("|")})(/|$)`);
    builder.onResolve({ filter: unsupported }, async (request) =>
      (await isGuarded(request)) ? failing(refuseModule(request.path)) : undefined,
    );

    // We register this callback only if names are missing, because it sees every import and slows down the build. It
    // skips import statements: they always run, so they remain errors of the build.
    if (missing.size > 0) {
      builder.onResolve({ filter: /./ }, async ({ path: name, kind, resolveDir, pluginData }) => {
        if (!missing.has(name) || kind === "import-statement" || pluginData === "inner") return undefined;
        // The name may be missing only for some importers, because a library can have its own copy of a package.
        const found = await builder.resolve(name, { kind, resolveDir, pluginData: "inner" });
        const advice = /^[./]/.test(name) ? "" : "; add its package to package.json";
        return found.path ? undefined : failing(`Cannot find module '${name}'${advice}`);
      });
    }

    // The module throws in a getter, so that every import fails. Throwing at its top level would fail only the first,
    // because esbuild runs a module only once.
    builder.onLoad({ filter: /./, namespace: "failing" }, ({ path: message }) => ({
      contents: `Object.defineProperty(module, "exports", { get: fail });
        function fail() { throw Object.assign(new Error(${JSON.stringify(message)}), { code: "MODULE_NOT_FOUND" }); }`,
    }));
  },
});

/**
 * Whether the importing file is prepared for a failure, as in `try { require("vm") } catch { … }`.
 *
 * esbuild doesn't tell that to a plugin. But of the imports that it can't resolve, it reports only the unguarded ones.
 * So we bundle the file's text without saying which folder it is in. Then no import resolves, and the guarded ones are
 * those without an error.
 */
export async function isGuarded({ path: name, importer, kind }) {
  if (kind === "import-statement") return false;

  const stdin = { contents: fs.readFileSync(importer), loader: /\.[cm]?ts$/.test(importer) ? "ts" : "js" };
  const options = { stdin, bundle: true, platform: "neutral", write: false, logLevel: "silent" };
  const { errors } = await build(options).catch((failure) => failure);
  // After any other error, such as a syntax error, we can't tell, and count the import as unguarded.
  const names = errors.filter((error) => !missingFolder(error)).map(unresolvedName);
  return names.every((unresolved) => unresolved && unresolved !== name);
}
