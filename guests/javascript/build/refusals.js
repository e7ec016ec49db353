// What can't work in the sandbox, and what to use instead.
import fs from "node:fs";
import path from "node:path";

import { UNSUPPORTED } from "../platform/node/unsupported.js";
import { BROKER_ADVICE, BROKER_CLIENTS } from "./brokers.js";
import { readManifest } from "./install.js";

const PACKAGES = {
  bcrypt: "is a native addon; use bcryptjs",
  sharp: "is a native addon; use jimp",
  pg: 'is replaced by the runtime, which lacks its inner files; import only "pg"',
  postgres: 'would write outside the transaction of the call; use pg, or `sql` from "pumphouse"',
  undici: "needs WebAssembly; use the global fetch()",
};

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
  if (BROKER_CLIENTS.includes(name)) return `${name} ${BROKER_ADVICE}`;
  if (Object.hasOwn(PACKAGES, name)) return `${name} ${PACKAGES[name]}`;

  const { gypfile, napi, binary } = readManifest(folder);
  const isNative =
    gypfile || napi || binary || file.endsWith(".node") || fs.existsSync(path.join(folder, "binding.gyp"));
  return isNative && `${name} is a native addon; use a package that is written in JavaScript`;
}
