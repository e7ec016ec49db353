// Loads the packages that the handler imports, and decides whether an instance may use the snapshot's copies.
//
// The snapshot is the engine's memory at the end of the build, and every instance starts as a copy of it. The build
// loads the libraries into it, so that instances start quickly. But a library that stores something while it loads
// could then have a wrong value in every instance. snapshot.js records two cases:
//
// - The library uses the time, random numbers, a file or the host. Then the snapshot has only its compiled code, and
//   each instance loads it.
// - The library reads an environment variable, which is undefined during the build. Then it stays loaded, but an
//   instance that has this variable loads all libraries again.
import { requireBuiltin } from "../platform/node/modules.js";
import { hooks } from "./hooks.js";
import { addLoaders, forgetPackages } from "./modules.js";
import { runMicrotasks, unhandled } from "./promise.js";
import { snapshot, throwIfBuilding } from "./snapshot.js";

/** The function from `bundleLibraries` in ../build/snapshot.js. Each call returns new `loaders`. */
let bundle;
/** A function for each library, which loads it at its first call. */
let loaders;
/** The names of the globals from before any library was loaded. */
let baseGlobals;

/** The `require` for the imports that the build has resolved. `name` is a library's file, or one of Node's modules. */
export function require(name) {
  // The handler has set a variable that a library read during the build, so the libraries must load again. We don't
  // call `unloadLibraries`, because that would also delete the globals of the handler's running code.
  if (snapshot.isOutdated) forgetLoaded();
  if (!Object.hasOwn(loaders, name)) return requireBuiltin(name);

  const all = Object.keys(loaders);
  return hooks.exportWrappers.reduce((exported, wrap) => wrap(exported, name, all), loaders[name]());
}

/** Forgets all loaded libraries, and deletes their globals, where a reloaded library would find its old state. */
export function unloadLibraries() {
  for (const name of Reflect.ownKeys(globalThis)) if (!baseGlobals.has(name)) Reflect.deleteProperty(globalThis, name);
  forgetLoaded();
}

function forgetLoaded() {
  forgetPackages();
  const { imported, byPath } = bundle(require, {});
  loaders = imported;
  addLoaders(byPath);
  snapshot.variables.clear();
  snapshot.isOutdated = false;
}

/** Runs during the build. Leaves those libraries loaded that all instances can share. */
export function preloadLibraries(libraries) {
  bundle = libraries;
  baseGlobals = new Set(Reflect.ownKeys(globalThis));
  const restoreDate = watchDate();

  unloadLibraries();
  const names = new Set(Object.keys(loaders));
  for (;;) {
    const failed = [...names].find((name) => !preload(name));
    if (!failed) break;

    // The failed library may have left a shared dependency half loaded. So we start over without that library.
    names.delete(failed);
    unloadLibraries();
  }
  restoreDate();
}

/** Loads a library, and returns whether it may stay loaded. */
function preload(name) {
  snapshot.needsInstance = false;
  try {
    loaders[name]();
    runMicrotasks();
    return !snapshot.needsInstance && unhandled.size === 0;
  } catch {
    // Each instance will load this library itself, and report the error if it happens there too.
    return false;
  } finally {
    // Leaves no callbacks or errors behind, which would be blamed on the next library.
    runMicrotasks(() => {});
    unhandled.clear();
  }
}

/**
 * Makes `Date.now()` throw during the build, as `new Date()` does. Returns a function that undoes this. A library may
 * keep the replacement, so it also works afterwards.
 */
function watchDate() {
  const { now } = Date;
  Date.now = () => {
    throwIfBuilding();
    return now();
  };
  return () => void (Date.now = now);
}
