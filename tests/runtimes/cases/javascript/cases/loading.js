// Modules and data files of the project.
import fs from "node:fs";
import nodeModule from "node:module";
import path from "node:path";
import url from "node:url";

import { registered } from "./fixtures/registry.js";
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

/** Imports every file of a folder, as loaders of plugins and models do. */
async function importPlugins() {
  const folder = path.join(import.meta.dirname, "fixtures", "plugins");
  const urls = fs.readdirSync(folder).map((name) => url.pathToFileURL(path.join(folder, name)));
  return Promise.all(urls.map((file) => import(file)));
}

export async function sharesStateWithLoadedFolder() {
  await importPlugins();
  const [audit, billing] = await importPlugins();
  return [registered, audit.default.name, billing.default];
}

export async function namesPlaceInLoadedModule() {
  const [{ default: AuditPlugin }] = await importPlugins();
  return new AuditPlugin().run().catch((error) => /audit\.js:\d+/.exec(error.stack)[0]);
}

export function reloadsModuleAfterClearingCache() {
  const load = nodeModule.createRequire(import.meta.url);
  const [first, second] = [load(MODULE_BY_EVENT.shipped), load(MODULE_BY_EVENT.shipped)];
  delete load.cache[load.resolve(MODULE_BY_EVENT.shipped)];
  return [first === second, first === load(MODULE_BY_EVENT.shipped)];
}

export function reportsMissingModule({ name = "./fixtures/cancelled.cjs" }) {
  try {
    return nodeModule.createRequire(import.meta.url)(name);
  } catch (error) {
    return error.code;
  }
}

export const rejectsMissingPlugin = ({ name = "refunds" }) =>
  import(`./fixtures/plugins/${name}.cjs`).catch((error) => error.code);

export async function runsAsyncGeneratorOfLoadedModule() {
  const [[{ readEntries }], steps] = [await importPlugins(), []];
  return [await Array.fromAsync(readEntries(steps)), steps];
}
