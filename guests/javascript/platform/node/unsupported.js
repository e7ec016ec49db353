// Replacements for the parts of Node that can't work in the sandbox. They throw when they are used, and not when they
// are imported. Otherwise a library couldn't load just because one of its optional features needs threads.

const ONLY_CLIENTS = "handlers can only connect to the servers of `grants.tcp`";
const NO_THREADS = "handlers have no threads or processes, so use a package that does the work in JavaScript";
const NO_ENGINE = "handlers don't run on Node's engine, so remove the import";

/** Node's modules that can't work, with advice for each. The build fails if the handler's own code imports one. */
export const UNSUPPORTED = {
  child_process: NO_THREADS,
  cluster: NO_THREADS,
  worker_threads: NO_THREADS,
  dgram: "handlers have no UDP, so use TCP or fetch()",
  dns: "the host resolves names, so pass the name to the client",
  http2: "use fetch()",
  inspector: NO_ENGINE,
  v8: NO_ENGINE,
  vm: NO_ENGINE,
};

export const unsupportedError = (what, advice) =>
  Object.assign(new Error(`${what} isn't supported${advice ? `; ${advice}` : ""}`), { code: "ERR_NOT_SUPPORTED" });

/** Returns a function that throws. It isn't an arrow function, so that a library's class can extend it. */
export function refuse(what, advice) {
  return function () {
    throw unsupportedError(what, advice);
  };
}

/** Returns a module with the given members, whose other members throw when they are called. */
export function refuseOthers(name, members = {}, advice) {
  advice ??= name === "net" || name === "tls" ? ONLY_CLIENTS : UNSUPPORTED[name];
  // `await` and bundlers read these keys to find out what an object is, so they must stay undefined. With a `then`, for
  // example, the module would look like a promise.
  const isProbe = (key) => typeof key === "symbol" || ["then", "default", "__esModule"].includes(key);
  const get = (known, key) => {
    if (!(key in known) && !isProbe(key)) known[key] = refuse(`${name}.${key}`, advice);
    return known[key];
  };
  const others = new Proxy({}, { get });
  // For `import`, esbuild copies a module's own properties and keeps its prototype. So the proxy must be the prototype.
  return Object.setPrototypeOf({ ...members }, others);
}
