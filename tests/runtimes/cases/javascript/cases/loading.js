// Modules and data files of the project.
import fs from "node:fs";
import nodeModule from "node:module";
import path from "node:path";
import url from "node:url";

import sloppy from "./fixtures/sloppy.cjs";

export const readsFileNextToModule = () =>
  JSON.parse(fs.readFileSync(new URL("bundled.json", import.meta.url), "utf8"));

export function readsOptionalFile() {
  const folder = path.dirname(url.fileURLToPath(import.meta.url));
  const file = path.join(folder, "fixtures", "overrides.conf");
  return fs.existsSync(file) ? fs.readFileSync(file, "utf8").trim() : "currency=EUR";
}

export const runsCommonJsInSloppyMode = () => sloppy.overrideRetries(5);

export function runsEsModuleInStrictMode() {
  function getReceiver() {
    return this;
  }
  return getReceiver() === undefined;
}

const MODULE_BY_EVENT = { shipped: "./fixtures/shipped.cjs", refunded: "./fixtures/refunded.js" };

export function requiresComputedPath({ event = "shipped" }) {
  const load = nodeModule.createRequire(import.meta.url);
  return load(MODULE_BY_EVENT[event]).describe("A-1");
}

export async function importsComputedPath({ event = "refunded" }) {
  const { describe } = await import(MODULE_BY_EVENT[event]);
  return describe("A-1");
}
