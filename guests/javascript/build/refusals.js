// What can't work in the sandbox, and what to use instead.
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

/** A library may import a refused package without using it, so this only warns. `files` are those of the bundle. */
export function warnAboutIndirectImports(files) {
  for (const { refuses } of LIBRARIES.filter((library) => library.warnsIfIndirect)) {
    for (const [name, reason] of Object.entries(refuses)) {
      if (files.some((file) => file.includes(`node_modules/${name}/`)))
        console.error(`warning: a library imports ${name}, which ${reason}`);
    }
  }
}
