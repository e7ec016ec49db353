// The globals `process` and `performance`.
import environment from "wasi:cli/environment@0.2.12";

import EventEmitter from "events";

import { Exit } from "../../engine/event-loop.js";
import { nextTick } from "../../engine/promise.js";
import { snapshot, throwIfBuilding } from "../../engine/snapshot.js";
import { now } from "../../engine/timers.js";
import { printOutput } from "../web/console.js";
import { refuse } from "./unsupported.js";

const variables = {};
let startedAt;

function noteRead(name) {
  if (snapshot.isBuilding && typeof name === "string") snapshot.variables.add(name);
}

/**
 * `process.env`. During the build, this proxy records which variables libraries read: see engine/libraries.js. We can't
 * swap it for a plain object later, because libraries keep a reference to it.
 */
const env = new Proxy(variables, {
  get(_, name) {
    noteRead(name);
    return variables[name];
  },
  has(_, name) {
    noteRead(name);
    return name in variables;
  },
  getOwnPropertyDescriptor(_, name) {
    noteRead(name);
    return Reflect.getOwnPropertyDescriptor(variables, name);
  },
  ownKeys() {
    // A library that lists the variables may depend on any of them, so the build must not load it ahead of time.
    throwIfBuilding();
    return Reflect.ownKeys(variables);
  },
  set(_, name, value) {
    throwIfBuilding();
    if (name === "TZ") useTimeZone(String(value));
    if (snapshot.variables.has(name)) snapshot.isOutdated = true;
    return Reflect.set(variables, name, String(value));
  },
  deleteProperty(_, name) {
    if (name === "TZ") useTimeZone("");
    return Reflect.deleteProperty(variables, name);
  },
});

let timeZone = "UTC";

function useTimeZone(value) {
  const name = value.replace(/^:/, "").replace(/^((Etc\/)?(UTC|GMT))?$/i, "UTC");
  if (name !== timeZone) require("../language/time-zone.js").setTimeZone(name);
  timeZone = name;
}

/** Reads the instance's environment, and returns the names. */
export function startProcess() {
  startedAt ??= now();
  for (const [name, value] of environment.getEnvironment()) variables[name] = value;
  useTimeZone(variables.TZ ?? "");
  return Object.keys(variables);
}

/** Milliseconds since the instance started. */
const elapsed = () => {
  throwIfBuilding();
  return now() - startedAt;
};

export const performance = {
  now: elapsed,
  get timeOrigin() {
    return Date.now() - elapsed();
  },
};

function hrtime([seconds, nanoseconds] = [0, 0]) {
  const total = Math.round(elapsed() * 1e6) - seconds * 1e9 - nanoseconds;
  return [Math.floor(total / 1e9), total % 1e9];
}
hrtime.bigint = () => BigInt(Math.round(elapsed() * 1e6));

/** Creates `stdout` or `stderr`. Its lines go to the host's log, with this level. */
function output(fd, level) {
  function write(chunk, ...rest) {
    printOutput(level, typeof chunk === "string" ? chunk : Buffer.from(chunk).toString());
    if (typeof rest.at(-1) === "function") nextTick(rest.at(-1));
    return true;
  }
  return Object.assign(new EventEmitter(), { fd, write, writable: true, isTTY: false });
}

let umask = 0o022;

/** Node takes a file's mode as a number, or as octal digits. */
export function parseMode(mode) {
  if (typeof mode === "string" && /^[0-7]+$/.test(mode)) return parseInt(mode, 8);
  if (Number.isInteger(mode) && mode >= 0) return mode;
  throw Object.assign(new TypeError(`invalid mode ${mode}; use a number such as 0o644`), {
    code: "ERR_INVALID_ARG_VALUE",
  });
}

/** The options are either an object, or a type and a code. */
function emitWarning(warning, options, code) {
  console.warn(warning);
  const { type = "Warning", ...fields } = typeof options === "string" ? { type: options, code } : (options ?? {});
  const error = warning instanceof Error ? warning : Object.assign(new Error(warning), { name: type }, fields);
  nextTick(() => process.emit("warning", error));
}

// The version of Node that we claim to be, because libraries choose their code by it.
const VERSION = "22.22.0";

export const process = Object.assign(new EventEmitter(), {
  env,
  hrtime,
  nextTick,
  arch: "wasm32",
  platform: "linux",
  title: "pumphouse",
  pid: 1,
  argv: ["pumphouse", "/"],
  execArgv: [],
  execPath: "/pumphouse",
  version: `v${VERSION}`,
  versions: { node: VERSION },
  release: { name: "node" },
  stdout: output(1, "info"),
  stderr: output(2, "error"),
  cwd: () => "/",
  umask(mask) {
    const previous = umask;
    if (mask !== undefined) umask = parseMode(mask) & 0o777;
    return previous;
  },
  uptime: () => elapsed() / 1000,
  emitWarning,
  exit: refuse("process.exit()", "return or throw"),
  memoryUsage() {
    // componentize-qjs provides this global.
    const { mallocSize, memoryUsedSize } = __cqjs.getMemoryUsage();
    return { rss: mallocSize, heapTotal: mallocSize, heapUsed: memoryUsedSize, external: 0, arrayBuffers: 0 };
  },
  [Symbol.toStringTag]: "process",
});

/**
 * Enables `process.exit()` for the last call, which the host makes before it ends the instance. The function then emits
 * "exit", and throws an `Exit` to stop the event loop.
 */
export function allowExit() {
  let hasExited = false;
  process.exit = (code = 0) => {
    if (!hasExited) {
      hasExited = true;
      process.emit("exit", code);
    }
    throw new Exit(code);
  };
  // A listener for SIGTERM may end by sending that signal to its own process again. We treat that as an exit.
  process.kill = () => process.exit();
}
