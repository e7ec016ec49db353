// node:os. It describes the sandbox, never the host's machine.
import lambda from "pumphouse:aws/lambda@1.0.0";

import { throwIfBuilding } from "../../engine/snapshot.js";
import { fillRandom } from "../web/random.js";

// Linux's signals and basic errors, in the order of their numbers.
const SIGNALS = `HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP TTIN
  TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS`;
const ERRORS = `PERM NOENT SRCH INTR IO NXIO 2BIG NOEXEC BADF CHILD AGAIN NOMEM ACCES FAULT NOTBLK BUSY EXIST XDEV NODEV
  NOTDIR ISDIR INVAL NFILE MFILE NOTTY TXTBSY FBIG NOSPC SPIPE ROFS MLINK PIPE DOM RANGE`;
const numberFromOne = (names, prefix) =>
  Object.fromEntries(names.split(/\s+/).map((name, at) => [prefix + name, at + 1]));

export const EOL = "\n";
export const constants = { signals: numberFromOne(SIGNALS, "SIG"), errno: numberFromOne(ERRORS, "E") };
export const arch = () => process.arch;
export const availableParallelism = () => 1;
export const endianness = () => "LE";
export const homedir = () => process.env.HOME ?? "/";
export const platform = () => process.platform;
export const release = () => "0.0.0";
export const tmpdir = () => "/tmp";
export const type = () => "Linux";
export const uptime = () => process.uptime();
export const freemem = () => totalmem() - process.memoryUsage().rss;

// The next three can't throw. Monitoring agents and Google's clients call them when they start, and winston while it
// reports another error. The zeros are what Node returns on systems that don't measure these things.
export const cpus = () => [{ model: process.arch, speed: 0, times: { user: 0, nice: 0, sys: 0, idle: 0, irq: 0 } }];
export const loadavg = () => [0, 0, 0];
export const networkInterfaces = () => ({ lo: [{ ...LOOPBACK, mac: "00:00:00:00:00:00", internal: true }] });

const LOOPBACK = { address: "127.0.0.1", netmask: "255.0.0.0", family: "IPv4", cidr: "127.0.0.1/8" };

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
