// The globals `process` and `performance`.
import environment from "wasi:cli/environment@0.2.12";

import EventEmitter from "events";

import { printOutput } from "../runtime/console.js";
import { now } from "../runtime/event-loop.js";
import { nextTick } from "../runtime/promise.js";
import { snapshot, throwIfBuilding } from "../runtime/snapshot.js";
import { refuse } from "./unsupported.js";

const variables = {};
let startedAt;

function noteRead(name) {
  if (snapshot.isBuilding && typeof name === "string") snapshot.variables.add(name);
}

/** Libraries keep this object, so it records during the build and has the real values later. */
const env = new Proxy(variables, {
  get: (_, name) => (noteRead(name), variables[name]),
  has: (_, name) => (noteRead(name), name in variables),
  getOwnPropertyDescriptor: (_, name) => (noteRead(name), Reflect.getOwnPropertyDescriptor(variables, name)),
  ownKeys: () => (throwIfBuilding(), Reflect.ownKeys(variables)),
  set(_, name, value) {
    throwIfBuilding();
    if (snapshot.variables.has(name)) snapshot.isOutdated = true;
    return Reflect.set(variables, name, String(value));
  },
});

/** Reads the instance's environment, and returns the names. */
export function startProcess() {
  startedAt ??= now();
  for (const [name, value] of environment.getEnvironment()) variables[name] = value;
  if (variables.TZ && !/^:?(Etc\/)?(UTC|GMT)$/.test(variables.TZ)) throw new RangeError("the variable TZ is set, but handlers only know UTC; remove it");
  return Object.keys(variables);
}

const elapsed = () => (throwIfBuilding(), now() - startedAt);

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

function output(fd, level) {
  function write(chunk, ...rest) {
    printOutput(level, typeof chunk === "string" ? chunk : Buffer.from(chunk).toString());
    if (typeof rest.at(-1) === "function") nextTick(rest.at(-1));
    return true;
  }
  return Object.assign(new EventEmitter(), { fd, write, writable: true, isTTY: false });
}

// Libraries choose their code by the version.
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
  version: `v${VERSION}`,
  versions: { node: VERSION },
  release: { name: "node" },
  stdout: output(1, "info"),
  stderr: output(2, "error"),
  cwd: () => "/",
  uptime: () => elapsed() / 1000,
  emitWarning: (warning) => console.warn(warning),
  exit: refuse("process.exit()", "return or throw"),
  memoryUsage() {
    const { mallocSize, memoryUsedSize } = __cqjs.getMemoryUsage();
    return { rss: mallocSize, heapTotal: mallocSize, heapUsed: memoryUsedSize, external: 0, arrayBuffers: 0 };
  },
  [Symbol.toStringTag]: "process",
});
