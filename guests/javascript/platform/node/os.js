// node:os. It describes the sandbox, never the host's machine.
import lambda from "pumphouse:aws/lambda@1.0.0";

import { throwIfBuilding } from "../../engine/snapshot.js";
import { fillRandom } from "../web/random.js";

export const EOL = "\n";
export const constants = { signals: {}, errno: {} };
export const arch = () => process.arch;
export const availableParallelism = () => 1;
export const cpus = () => [];
export const endianness = () => "LE";
export const homedir = () => process.env.HOME ?? "/";
export const loadavg = () => [0, 0, 0];
export const networkInterfaces = () => ({});
export const platform = () => process.platform;
export const release = () => "0.0.0";
export const tmpdir = () => "/tmp";
export const type = () => "Linux";
export const uptime = () => process.uptime();
export const freemem = () => totalmem() - process.memoryUsage().rss;

/** Returns the handler's memory limit in bytes. The host reports it in MiB. */
export function totalmem() {
  throwIfBuilding();
  return lambda.getContext().memoryLimit * 2 ** 20;
}

let name;

/**
 * A random name for each instance. As in containers, all instances have the same process id, so only this name can tell
 * them apart.
 */
export const hostname = () => (name ??= `pumphouse-${fillRandom(new Uint8Array(6)).toHex()}`);
