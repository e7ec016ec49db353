// Applies the patches of ../libraries/. A release that lacks the expected code stays as it is.
import { LIBRARIES } from "./libraries.js";
import { readSource } from "./optional.js";

/** Returns a plugin for esbuild. `imported` has the files of the packages that the handler imports. */
export function patchLibraries(imported) {
  const isWanted = ({ onlyWith }) => !onlyWith || imported.some((file) => onlyWith.test(file));
  const patches = LIBRARIES.flatMap(({ patches = [] }) => patches).filter(isWanted);

  function load({ path }) {
    const original = readSource(path);
    let contents = original;
    for (const { file, find, replace } of patches) if (file.test(path)) contents = contents.replace(find, replace);
    return contents === original ? undefined : { contents };
  }

  return {
    name: "patches",
    setup(builder) {
      for (const { file: filter } of patches) builder.onLoad({ filter, namespace: "file" }, load);
    },
  };
}
