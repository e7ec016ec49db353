// Applies the patches of ../libraries/. patch-check.js decides what a patch that doesn't fit means for the build.
import { transform } from "esbuild";

import { LIBRARIES } from "./libraries.js";
import { checkPatches } from "./patch-check.js";

/**
 * Returns two functions. `apply(code, path)` returns a file's patched code. `check(metafile)` throws if the finished
 * bundle lacks a needed patch. `imported` has the files that the handler imports from packages.
 */
export function createPatcher(project, imported) {
  const isWanted = ({ onlyWith }) => !onlyWith || imported.some((file) => onlyWith.test(file));
  const libraries = LIBRARIES.map((library) => ({ ...library, patches: library.patches?.filter(isWanted) ?? [] }));
  const patches = libraries.flatMap((library) => library.patches);
  /** For each loaded file, the patches that didn't fit. */
  const misses = new Map();

  async function apply(code, path) {
    const matching = patches.filter(({ file }) => file.test(path));
    if (matching.length > 0) misses.set(path, []);
    for (const patch of matching) {
      const patched = await applyPatch(code, patch);
      if (patched === undefined) misses.get(path).push(patch);
      else code = patched;
    }
    return code;
  }

  return { apply, check: (metafile) => checkPatches(project, metafile, libraries, misses) };
}

/** Replaces the first match that is code, and not a comment. Returns undefined if there is none. */
async function applyPatch(source, { find, replace }) {
  const pattern = typeof find === "string" ? new RegExp(find.replace(/[^\w\s]/g, "\\$&")) : find;
  for (const { index } of source.matchAll(new RegExp(pattern, `${pattern.flags}g`))) {
    const atIndex = Object.assign(new RegExp(pattern, `${pattern.flags}y`), { lastIndex: index });
    const patched = source.replace(atIndex, replace);
    const [before, after] = await Promise.all([source, patched].map(removeComments));
    if (after !== undefined && after !== before) return patched;
  }
  return undefined;
}

/** Returns the code without comments and spaces, or undefined if it has a syntax error. */
async function removeComments(source) {
  const result = await transform(source, { minifyWhitespace: true, legalComments: "none" }).catch(() => undefined);
  return result?.code;
}
