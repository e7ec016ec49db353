// Lets an import that can't work fail when it runs, and not in the build.
//
// - A library may name a package that isn't installed, for a feature that the handler never uses.
// - A guarded import of something that can't work must fail, so that the code takes its fallback.
//
// ../platform/node/unsupported.js handles the remaining case: a library imports one of Node's modules without a guard.
import fs from "node:fs";

import { build } from "esbuild";

import { UNSUPPORTED } from "../platform/node/unsupported.js";
import { missingFolder, unresolvedName } from "./errors.js";
import { refuseModule } from "./refusals.js";

/** A result for `onResolve`. The module throws this message, as Node does for a missing one. */
export const failing = (message) => ({ path: message, namespace: "failing" });

/** Returns code that replaces a file, and fails with this message. It works for both kinds of modules. */
export function failingModule(message) {
  const name = JSON.stringify(`failing:${message}`);
  return `export * from ${name}; export { default } from ${name};`;
}

/** A plugin that `failing` needs. It also lets guarded imports of unsupported modules and those of `missing` fail. */
export const failingImports = (missing = new Map()) => ({
  name: "failing imports",
  setup(builder) {
    builder.onResolve({ filter: /^failing:/ }, ({ path }) => failing(path.slice("failing:".length)));

    const unsupported = new RegExp(`^(node:)?(${Object.keys(UNSUPPORTED).join("|")})(/|$)`);
    builder.onResolve({ filter: unsupported }, async (request) =>
      (await isGuarded(request)) ? failing(refuseModule(request.path)) : undefined,
    );

    // An import statement always runs, so it stays an error. Asking about every import would slow down other builds.
    if (missing.size > 0) {
      builder.onResolve({ filter: /./ }, async ({ path: name, kind, resolveDir, pluginData }) => {
        if (!missing.has(name) || kind === "import-statement" || pluginData === "inner") return undefined;
        // Another library may have its own copy.
        const found = await builder.resolve(name, { kind, resolveDir, pluginData: "inner" });
        const advice = /^[./]/.test(name) ? "" : "; add its package to package.json";
        return found.path ? undefined : failing(`Cannot find module '${name}'${advice}`);
      });
    }

    // esbuild runs a module only once, but reads its exports for each import. Every import must fail.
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
 * So we bundle the file's text without a folder, where no import resolves.
 */
export async function isGuarded({ path: name, importer, kind }) {
  if (kind === "import-statement") return false;

  const stdin = { contents: fs.readFileSync(importer), loader: /\.[cm]?ts$/.test(importer) ? "ts" : "js" };
  const options = { stdin, bundle: true, platform: "neutral", write: false, logLevel: "silent" };
  const { errors } = await build(options).catch((failure) => failure);
  // After another error, such as one of syntax, we know nothing.
  const names = errors.filter((error) => !missingFolder(error)).map(unresolvedName);
  return names.every((unresolved) => unresolved && unresolved !== name);
}
