// Lets esbuild find the imports of a library in the format UMD.
//
// Such a file passes `require` to a function that has all its code: `define(function (require) { … })`. esbuild doesn't
// follow calls of a parameter, so the library would fail to load. We rename the parameter, so that those calls reach
// the real `require`.

const PASSES_REQUIRE = /\bfactory\(require[,)]/;

/** Finds that parameter. Its function is the argument of `define`, or of the wrapper that TypeScript writes. */
const PARAMETER = /^((?:\s*define|\}\))\(function ?\()require\b/m;

export const revealUmdImports = (code) => (PASSES_REQUIRE.test(code) ? code.replace(PARAMETER, "$1_unused") : code);
