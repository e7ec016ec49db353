// The modules that the runtime provides: Node's, "pumphouse", and those that folders in libraries/ add. Each is loaded
// when it's first imported.
//
// In this folder, a name such as "buffer" or "events" means the package for browsers in ../../package.json.
import { createSdk } from "../../sdk/index.js";
import { Buffer } from "./buffer.js";
import { UNSUPPORTED, refuseOthers, unsupportedError } from "./unsupported.js";

const globals = (...names) => Object.fromEntries(names.map((name) => [name, globalThis[name]]));
const load = (name) => requireBuiltin(name);

const MODULES = {
  assert: () => require("assert"),
  "assert/strict": () => load("assert").strict,
  async_hooks: () => require("./async_hooks.js"),
  buffer: () => ({
    ...require("buffer"),
    ...globals("Blob", "File", "atob", "btoa"),
    Buffer,
    constants: { MAX_LENGTH: 2 ** 31 - 1, MAX_STRING_LENGTH: 2 ** 29 },
  }),
  child_process: () => refuseOthers("child_process", { spawnSync }),
  cluster: () => refuseOthers("cluster", { isPrimary: true, isMaster: true, isWorker: false, worker: undefined }),
  console: () => console,
  constants: () => load("fs").constants,
  crypto: () => require("./crypto.js"),
  diagnostics_channel: () => require("./diagnostics_channel.js"),
  dns: () => require("./dns.js").default,
  "dns/promises": () => load("dns").promises,
  events: () => require("./events.js").default,
  fs: () => require("./fs.js").default,
  "fs/promises": () => load("fs").promises,
  http: () => require("./http.js").createModule("http:"),
  https: () => require("./http.js").createModule("https:"),
  module: () =>
    refuseOthers("module", { createRequire: __require_in, isBuiltin, builtinModules: Object.keys(MODULES) }),
  net: () => refuseOthers("net", require("./net.js")),
  os: () => refuseOthers("os", require("./os.js")),
  path: () => require("./path.js").default,
  "path/posix": () => load("path"),
  perf_hooks: () => refuseOthers("perf_hooks", { performance }),
  process: () => process,
  pumphouse: () => createSdk(load),
  // The package `url` depends on punycode, so offering it costs nothing.
  punycode: () => require("punycode"),
  querystring: () => require("./querystring.js"),
  readline: () => refuseOthers("readline", require("./readline.js")),
  stream: () => require("./stream.js").default,
  "stream/consumers": () => require("./stream.js").consumers,
  "stream/promises": () => load("stream").promises,
  "stream/web": () => require("../web/streams.js"),
  string_decoder: () => require("string_decoder"),
  timers: () => ({
    ...globals("setTimeout", "setInterval", "setImmediate", "clearTimeout", "clearInterval", "clearImmediate"),
    promises: load("timers/promises"),
  }),
  "timers/promises": () => require("./timers.js"),
  tls: () => refuseOthers("tls", require("./tls.js")),
  tty: () => refuseOthers("tty", { isatty: () => false }),
  url: () => require("./url.js"),
  util: () => require("./util.js").default,
  "util/types": () => load("util").types,
  v8: () => refuseOthers("v8", { getHeapStatistics }),
  worker_threads: () =>
    refuseOthers("worker_threads", { isMainThread: true, parentPort: null, threadId: 0, workerData: null }),
  zlib: () => require("./zlib.js"),
};

/** Adds a module from libraries/. The build generates the calls: see `RUNTIME_ENTRY` in build/libraries.js. */
export const defineModule = (name, create) => void (MODULES[name] = create);

/** Modules that libraries can import, but of which nothing works. */
const EMPTY_MODULES = "dgram domain http2 inspector readline/promises repl vm".split(" ");

/**
 * Always fails. As in Node, it returns the error instead of throwing it, because callers check the result to choose
 * their fallback.
 */
function spawnSync() {
  const error = unsupportedError("child_process.spawnSync", UNSUPPORTED.child_process);
  return { error, pid: 0, status: null, signal: null, output: null, stdout: null, stderr: null };
}

/**
 * Some clients limit the size of responses by the size of the heap, so we report the handler's memory limit as the
 * heap's limit.
 */
function getHeapStatistics() {
  const [limit, { heapTotal, heapUsed }] = [load("os").totalmem(), process.memoryUsage()];
  return {
    heap_size_limit: limit,
    total_heap_size: heapTotal,
    used_heap_size: heapUsed,
    total_available_size: limit - heapTotal,
  };
}

const loaded = new Map();

export function isBuiltin(specifier) {
  const name = String(specifier).replace(/^node:/, "");
  return Object.hasOwn(MODULES, name) || EMPTY_MODULES.includes(name);
}

export function moduleNotFound(name, advice) {
  const reason = name.endsWith(".node") ? "native addons can't run" : advice;
  return Object.assign(new Error(`Cannot find module '${name}': ${reason}`), { code: "MODULE_NOT_FOUND" });
}

export function requireBuiltin(specifier) {
  const name = specifier.replace(/^node:/, "");
  if (loaded.has(name)) return loaded.get(name);
  if (!isBuiltin(name)) throw moduleNotFound(specifier, "the build didn't bundle it");

  const module = Object.hasOwn(MODULES, name) ? MODULES[name]() : refuseOthers(name);
  // Our files are ES modules, whose exports are read-only. With a plain copy, libraries can patch them, and
  // `import crypto from "crypto"` gets the whole module, as in Node.
  loaded.set(name, module.__esModule ? { ...module } : module);
  return loaded.get(name);
}
