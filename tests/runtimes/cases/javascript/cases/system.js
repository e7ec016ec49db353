// What a program learns about its machine and its process. A case returns only what is true on every machine.
import fs from "node:fs";
import { createRequire } from "node:module";
import os from "node:os";
import path from "node:path";
import { monitorEventLoopDelay, PerformanceObserver } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";

/** Gets one of Node's modules as a library would. The build refuses `dns` and `v8` if the handler imports them. */
const loadBuiltin = (name) => createRequire(import.meta.url)(`node:${name}`);

function createFile(options) {
  const file = path.join(fs.mkdtempSync(path.join(os.tmpdir(), "system-")), "report.txt");
  fs.writeFileSync(file, "total: 3", options);
  return file;
}

const permissionsOf = (file) => (fs.statSync(file).mode & 0o777).toString(8);

function spin(milliseconds) {
  const end = performance.now() + milliseconds;
  while (performance.now() < end);
}

export function startsOneWorkerForEachCpu() {
  const workers = os.cpus().map((cpu) => typeof cpu.times.idle);
  return [workers[0], workers.length >= os.availableParallelism()];
}

export const hasFreeMemory = () => [os.freemem() > 0, os.freemem() < os.totalmem()];

export function seesMemoryGrow() {
  const before = process.memoryUsage();
  const buffer = Buffer.alloc(8 << 20, 1);
  const after = process.memoryUsage();
  return [before.heapUsed > 0, after.rss > before.rss, buffer.length];
}

export function staysBelowTheHeapLimit() {
  const heap = loadBuiltin("v8").getHeapStatistics();
  return heap.used_heap_size > 0 && heap.used_heap_size < heap.heap_size_limit;
}

export function measuresCpuTime() {
  const before = process.cpuUsage();
  spin(100);
  const used = process.cpuUsage(before);
  return used.user + used.system > 0;
}

export async function uptimesAdvance() {
  const before = process.uptime();
  await sleep(50);
  return [process.uptime() - before > 0.04, process.uptime() < 600, os.uptime() >= process.uptime() - 1];
}

export async function measuresEventLoopDelay() {
  const histogram = monitorEventLoopDelay({ resolution: 10 });
  histogram.enable();
  await sleep(30);
  spin(60);
  await sleep(30);
  histogram.disable();
  return histogram.max > 40e6;
}

export async function observesMeasures() {
  const names = [];
  const observer = new PerformanceObserver((list) => names.push(...list.getEntries().map((entry) => entry.name)));
  observer.observe({ entryTypes: ["measure"] });
  performance.mark("start");
  performance.measure("import", "start");
  await sleep(50);
  return names;
}

export function findsTheLoopbackInterface() {
  const addresses = Object.values(os.networkInterfaces()).flat();
  return addresses.some(({ address, internal }) => internal && address === "127.0.0.1");
}

export const looksUpLocalhost = () => loadBuiltin("dns/promises").lookup("localhost", { family: 4 });

export function unknownNameHasNoAddress() {
  return loadBuiltin("dns/promises")
    .lookup("no-such-host.invalid")
    .catch((error) => {
      if (!["ENOTFOUND", "EAI_AGAIN"].includes(error.code)) throw error;
      return "no address";
    });
}

export const ownsItsFiles = () => [
  fs.statSync(createFile()).uid === process.getuid(),
  os.userInfo().uid === process.getuid(),
];

export function keepsTheModeAfterChmod() {
  const file = createFile();
  fs.chmodSync(file, 0o640);
  return permissionsOf(file);
}

export const createsAPrivateFile = () => permissionsOf(createFile({ mode: 0o600 }));

export function appliesTheUmask() {
  process.umask(0o077);
  return [process.umask(), permissionsOf(createFile())];
}

export function keepsTheTimeAfterUtimes() {
  const file = createFile();
  fs.utimesSync(file, new Date("2020-01-02T03:04:05Z"), new Date("2021-02-03T04:05:06Z"));
  return fs.statSync(file).mtime.toISOString();
}

export function tellsFilesApartByInode() {
  const [first, second] = [createFile(), createFile()].map((file) => fs.statSync(file));
  return [first.ino !== second.ino, first.nlink, Math.abs(Date.now() - first.mtimeMs) < 60_000];
}

export function changesTheDirectory() {
  process.chdir(path.dirname(createFile()));
  return [path.basename(process.cwd()).startsWith("system-"), fs.readFileSync("report.txt", "utf8")];
}

export async function receivesItsOwnSignal() {
  const received = [];
  process.on("SIGUSR2", (signal) => received.push(signal));
  process.kill(process.pid, "SIGUSR2");
  await sleep(100);
  return received;
}

export async function receivesWarnings() {
  const received = [];
  process.on("warning", (warning) => received.push([warning.name, warning.message]));
  process.emitWarning("the old format ends soon", "DeprecationWarning");
  await sleep(20);
  return received;
}

export function followsTheVariableTz() {
  process.env.TZ = "Asia/Tokyo";
  const date = new Date("2024-01-15T20:00:00Z");
  return [date.getHours(), date.getTimezoneOffset()];
}
