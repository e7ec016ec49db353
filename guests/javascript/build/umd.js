// Lets esbuild find the imports of a library in the format UMD.
//
// Such a file passes `require` to a function that has all its code: `define(function (require) { … })`. esbuild doesn't
// follow calls of a parameter, so the library would fail to load. Once the parameter has another name, those calls
// reach the real `require`.
import { readSource } from "./optional.js";

const PASSES_REQUIRE = /\bfactory\(require[,)]/;

/** The function is the argument of `define`, or of the wrapper that TypeScript writes. */
const PARAMETER = /^((?:\s*define|\}\))\(function ?\()require\b/m;

/** A plugin for esbuild. */
export const umdImports = {
  name: "imports of UMD",
  setup(builder) {
    builder.onLoad({ filter: /\.js$/, namespace: "file" }, ({ path: file }) => {
      const code = readSource(file);
      return PASSES_REQUIRE.test(code) ? { contents: code.replace(PARAMETER, "$1_unused") } : undefined;
    });
  },
};
