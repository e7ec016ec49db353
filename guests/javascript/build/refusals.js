// Recognizes imports that can't work in the sandbox, and writes the errors and warnings that say what to use instead.
import fs from "node:fs";
import path from "node:path";

import { UNSUPPORTED } from "../platform/node/unsupported.js";
import { readManifest } from "./install.js";
import { LIBRARIES } from "./libraries.js";

const REFUSED = Object.assign({}, ...LIBRARIES.map(({ refuses }) => refuses));

/**
 * Returns the error for one of Node's modules that can't work, or undefined.
 *
 * This is only for the handler's own code. Libraries often import such a module without using it.
 */
export function refuseModule(name) {
  const advice = UNSUPPORTED[name.replace(/^node:/, "").split("/")[0]];
  return advice && `${name} isn't supported; ${advice}`;
}

/** Returns the error for a package that can't work, or false. `file` is the one that the import leads to. */
export function refusePackage(file) {
  const [, folder, name] = /^(.*\/node_modules\/((?:@[^/]+\/)?[^/]+))/.exec(file);
  if (Object.hasOwn(REFUSED, name)) return `${name} ${REFUSED[name]}`;

  const { gypfile, napi, binary } = readManifest(folder);
  const isNative =
    gypfile || napi || binary || file.endsWith(".node") || fs.existsSync(path.join(folder, "binding.gyp"));
  return isNative && `${name} is a native addon; use a package that is written in JavaScript`;
}

/** Returns the name of the package that has this file. */
export const nameOfPackage = (file) => /^(?:.*\/)?node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(file)?.[1];

/**
 * Returns warnings about libraries that import a refused package or a native addon. These aren't errors, because a
 * library may never use what it imports.
 */
export function listIndirectRefusals({ inputs }) {
  const refused = Object.assign({}, ...LIBRARIES.filter((it) => it.warnsIfIndirect).map(({ refuses }) => refuses));
  const warnings = new Set();
  for (const [file, { imports }] of Object.entries(inputs)) {
    const importer = nameOfPackage(file);
    for (const name of imports.map((imported) => nameOfPackage(imported.path))) {
      if (importer && name !== importer && Object.hasOwn(refused, name))
        warnings.add(`${importer} imports ${name}, which ${refused[name]}`);
    }
    if (importer && imports.some((imported) => imported.path.endsWith(".node")))
      warnings.add(`${importer} has a native addon, which can't run; the features that need it will fail`);
  }
  return [...warnings];
}
