// Node's modules that can't work. Libraries may import them, but using them throws.

const NO_SOCKETS = "handlers have no sockets, so use fetch()";
const NO_THREADS = "handlers have no threads or processes, so use a package that does the work in JavaScript";
const NO_ENGINE = "handlers don't run on Node's engine, so remove the import";

/** The build refuses these if the handler's own code imports them. */
export const UNSUPPORTED = {
  child_process: NO_THREADS,
  cluster: NO_THREADS,
  worker_threads: NO_THREADS,
  dgram: NO_SOCKETS,
  dns: NO_SOCKETS,
  http2: NO_SOCKETS,
  tls: NO_SOCKETS,
  inspector: NO_ENGINE,
  v8: NO_ENGINE,
  vm: NO_ENGINE,
};

/** Returns a function that throws. Classes can extend it. */
export function refuse(what, advice) {
  return function () {
    throw Object.assign(new Error(`${what} isn't supported${advice ? `; ${advice}` : ""}`), { code: "ERR_NOT_SUPPORTED" });
  };
}

/** Returns a module with the given members, whose other members throw when they are called. */
export function refuseOthers(name, members = {}) {
  const advice = name === "net" ? NO_SOCKETS : UNSUPPORTED[name];
  const isProbe = (key) => typeof key === "symbol" || ["then", "default", "__esModule"].includes(key);
  const others = new Proxy({}, { get: (known, key) => (key in known || isProbe(key) ? known[key] : (known[key] = refuse(`${name}.${key}`, advice))) });
  // As a prototype, it survives the copies that bundlers make.
  return Object.setPrototypeOf({ ...members }, others);
}
