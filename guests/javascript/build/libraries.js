// Reads the folders in ../libraries/, which adapt packages to the sandbox. Its README.md describes their entry files.
import fs from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";

import { BUILDER } from "./install.js";

const FOLDER = path.join(BUILDER, "libraries");

async function readLibrary(name) {
  const { default: entry } = await import(pathToFileURL(path.join(FOLDER, name, "library.js")));
  return { name, ...entry };
}

const folders = fs.readdirSync(FOLDER, { withFileTypes: true }).filter((entry) => entry.isDirectory());
const names = folders.map(({ name }) => name).sort();

/** The entry of each folder, with the folder's `name`. */
export const LIBRARIES = await Promise.all(names.map(readLibrary));

/** Whether the runtime provides this package to the handler's own code. */
export const isReplaced = (name) => LIBRARIES.some(({ replaces = {} }) => Object.hasOwn(replaces, name));

/** The names of all modules that the runtime provides to other packages. */
export const PROVIDED_MODULES = LIBRARIES.flatMap(({ replaces, modules }) => Object.keys({ ...replaces, ...modules }));

/** Returns the code that adds a library's modules and hooks to the runtime. */
function runtimeCode({ name, replaces, modules, runtime }) {
  const quotePath = (file) => JSON.stringify(`./${path.join("libraries", name, file)}`);
  const lines = Object.entries({ ...replaces, ...modules }).map(
    ([module, file]) => `defineModule(${JSON.stringify(module)}, () => require(${quotePath(file)}));`,
  );
  if (runtime) lines.push(`import ${quotePath(runtime)};`);
  return lines.join("\n");
}

/**
 * The source of the entry module of the runtime's bundle. We generate it, so that the code in ../engine/ needn't import
 * anything from ../libraries/.
 */
export const RUNTIME_ENTRY = `export * from "./engine/main.js";
import { defineModule } from "./platform/node/modules.js";
${LIBRARIES.map(runtimeCode).join("\n")}`;
