// Options and constants of Node's modules that are easy to accept without giving them an effect.
import EventEmitter, { errorMonitor } from "node:events";
import fs from "node:fs";
import os from "node:os";
import querystring from "node:querystring";
import { finished } from "node:stream/promises";
import util from "node:util";

export const numbersOfSignalsAndErrors = () => {
  const { signals, errno } = os.constants;
  return [signals.SIGKILL, signals.SIGTERM, signals.SIGSYS, errno.ENOENT, errno.EEXIST, errno.ERANGE];
};

export function monitorsErrors() {
  const seen = [];
  const emitter = new EventEmitter().on("error", () => seen.push("listener"));
  emitter.on(errorMonitor, () => seen.push("monitor")).emit("error", new Error("failed"));
  return seen;
}

export function inspectsWithDefaultOptions() {
  util.inspect.defaultOptions.depth = 0;
  return util.inspect({ order: { id: 1 } });
}

export const decodesAQueryWithItsOwnFunction = () => [
  querystring.parse("a=b+c%21", null, null, { decodeURIComponent: (text) => text.toUpperCase() }),
  querystring.parse("a=b+c%21"),
];

export async function modesSurviveCopiesAndRenames() {
  process.umask(0o022);
  const root = fs.mkdtempSync(`${os.tmpdir()}/options-`);
  fs.mkdirSync(`${root}/old/bin`, { recursive: true, mode: 0o750 });
  await finished(fs.createWriteStream(`${root}/old/bin/run`, { mode: 0o777 }).end("true"));
  fs.copyFileSync(`${root}/old/bin/run`, `${root}/copy`);
  fs.renameSync(`${root}/old`, `${root}/new`);
  fs.writeFileSync(`${root}/copy`, "an existing file keeps its mode", { mode: 0o600 });
  return ["", "new/bin", "new/bin/run", "copy"].map((name) => fs.statSync(`${root}/${name}`, { bigint: true }).mode);
}
