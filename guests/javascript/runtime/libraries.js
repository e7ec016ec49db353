// The packages that the handler imports.
//
// The build loads them, so that instances start quickly. But a library may remember the time, random numbers, files or
// environment variables. Such a library stays in the snapshot as compiled code, and each instance loads it.
import { requireBuiltin } from "../node/modules.js";
import { needsEnvFile, withEnvFile } from "./env-file.js";
import { runMicrotasks, unhandled } from "./promise.js";
import { snapshot, throwIfBuilding } from "./snapshot.js";

let bundle;
/** A function for each library, which loads it at its first call. */
let loaders;
let ownGlobals;

export function require(name) {
  if (snapshot.isOutdated) forgetLoaded();
  if (!Object.hasOwn(loaders, name)) return requireBuiltin(name);

  const library = loaders[name]();
  return needsEnvFile(name, Object.keys(loaders)) ? withEnvFile(library) : library;
}
Object.assign(require, { cache: {}, resolve: (name) => (requireBuiltin(name), name) });

/** Forgets all loaded libraries, and the globals that they have added. */
export function unloadLibraries() {
  for (const name of Reflect.ownKeys(globalThis)) if (!ownGlobals.has(name)) Reflect.deleteProperty(globalThis, name);
  forgetLoaded();
}

function forgetLoaded() {
  loaders = bundle(require, {});
  snapshot.variables.clear();
  snapshot.isOutdated = false;
}

export function preloadLibraries(libraries) {
  bundle = libraries;
  ownGlobals = new Set(Reflect.ownKeys(globalThis));
  const restoreDate = watchDate();

  unloadLibraries();
  const names = new Set(Object.keys(loaders));
  // A failed library may leave shared modules half loaded, so the others start again.
  for (let failed; (failed = [...names].find((name) => !preload(name))); unloadLibraries()) names.delete(failed);
  restoreDate();
}

function preload(name) {
  snapshot.needsInstance = false;
  try {
    loaders[name]();
    runMicrotasks();
    return !snapshot.needsInstance && unhandled.size === 0;
  } catch {
    // If the error remains, the instance reports it.
    return false;
  } finally {
    runMicrotasks(() => {});
    unhandled.clear();
  }
}

function watchDate() {
  const [original, now] = [Date, Date.now];
  Date.now = () => (throwIfBuilding(), now());
  globalThis.Date = new Proxy(original, {
    apply: () => (throwIfBuilding(), original()),
    construct(_, values, kind) {
      if (values.length === 0) throwIfBuilding();
      return Reflect.construct(original, values, kind);
    },
  });

  return () => void (globalThis.Date = Object.assign(original, { now }));
}
