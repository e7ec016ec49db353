// The synchronous functions of node:fs. fs.js derives the forms with callbacks and promises from them.
import modes from "pumphouse:system/file-modes@1.0.0";

import {
  fileError,
  readAt,
  readFile,
  throwIfLeftOut,
  withFile,
  withFolder,
  withNodeErrors,
  writeAt,
} from "../../engine/files.js";
import { randomUUID } from "../web/random.js";
import { toBytes } from "../web/text.js";
import { asBuffer } from "./buffer.js";
import { constants } from "./fs-constants.js";
import paths from "./path.js";
import { parseMode } from "./process.js";

const { COPYFILE_EXCL, O_APPEND, O_CREAT, O_EXCL, O_RDONLY, O_RDWR, O_TRUNC, O_WRONLY } = constants;
const { S_IFDIR, S_IFREG, W_OK, X_OK } = constants;

const resolve = (path) =>
  paths.resolve(path instanceof URL ? decodeURIComponent(path.pathname) : path instanceof Buffer ? String(path) : path);
const optionsOf = (options) => (typeof options === "string" ? { encoding: options } : (options ?? {}));
const bytesOf = (data, encoding) => (typeof data === "string" ? Buffer.from(data, encoding) : toBytes(data));

/** What directory entries and the status of a file have in common. */
class Entry {
  #type;

  constructor(type, fields) {
    this.#type = type;
    Object.assign(this, fields);
  }

  isFile() {
    return this.#type === "regular-file";
  }

  isDirectory() {
    return this.#type === "directory";
  }

  isSymbolicLink() {
    return false;
  }
}

/** Takes the results of WASI's `stat` and `metadata-hash`. A file has only one time, that of its last change. */
function toStatus({ type, size, dataModificationTimestamp: time }, { lower: ino }, options) {
  const convert = options?.bigint ? BigInt : Number;
  const mode = (type === "directory" ? S_IFDIR : S_IFREG) | modes.getMode(BigInt(ino));
  const numbers = Object.entries({ dev: 1, ino, mode, nlink: 1, uid: 0, gid: 0, size });
  const status = new Entry(type, Object.fromEntries(numbers.map(([name, value]) => [name, convert(value)])));

  const milliseconds = time ? Number(time.seconds) * 1000 + Math.floor(time.nanoseconds / 1e6) : 0;
  for (const name of ["atime", "mtime", "ctime", "birthtime"])
    Object.assign(status, { [name]: new Date(milliseconds), [`${name}Ms`]: convert(milliseconds) });
  return status;
}

export function statSync(path, options) {
  try {
    return withFolder(resolve(path), (folder, name) =>
      toStatus(folder.statAt({}, name), folder.metadataHashAt({}, name), options),
    );
  } catch (error) {
    if (options?.throwIfNoEntry !== false || error.code !== "ENOENT") throw error;
  }
}

export const lstatSync = statSync;
export const realpathSync = (path) => {
  statSync(path); // throws if it doesn't exist
  return resolve(path);
};

export function accessSync(path, mode = 0) {
  const status = statSync(path);
  if (mode & X_OK && !(status.mode & 0o111)) throw fileError("access", path);
  if (mode & W_OK && !`${resolve(path)}/`.startsWith("/tmp/")) throw fileError("read-only", path);
}

export function existsSync(path) {
  try {
    return Boolean(statSync(path));
  } catch {
    return false;
  }
}

/** Maps each file descriptor to its open file. We make the numbers up, and skip 0 to 2 (stdin, stdout and stderr). */
const openFiles = new Map();
let lastDescriptor = 2;

function withOpenFile(descriptor, action) {
  const open = openFiles.get(descriptor);
  if (!open) throw fileError("bad-descriptor", descriptor);
  return withNodeErrors(open.path, () => action(open));
}

/** Turns a text such as "a+" into the bits of `fs.constants`. */
function parseFlags(text) {
  if (!/^[rwa]x?\+?$/.test(text)) throw new TypeError('unsupported flags; use a text such as "r", "w" or "a"');
  const access = text.includes("+") ? O_RDWR : text[0] === "r" ? O_RDONLY : O_WRONLY;
  return access | { r: 0, w: O_CREAT | O_TRUNC, a: O_CREAT | O_APPEND }[text[0]] | (text[1] === "x" ? O_EXCL : 0);
}

export function openSync(path, flags = "r", mode) {
  const bits = typeof flags === "number" ? flags : parseFlags(flags);
  throwIfLeftOut(resolve(path));
  const has = (flag) => (bits & flag) !== 0;
  const how = { create: has(O_CREAT), truncate: has(O_TRUNC), exclusive: has(O_EXCL) };
  const newMode = how.create && !existsSync(path) ? applyUmask(mode ?? 0o666) : undefined;
  const file = withFolder(resolve(path), (folder, name) =>
    folder.openAt({}, name, how, { read: !has(O_WRONLY), write: has(O_WRONLY | O_RDWR) }),
  );
  if (newMode !== undefined) chmodSync(path, newMode);
  openFiles.set(++lastDescriptor, { file, path, position: 0, appends: has(O_APPEND) });
  return lastDescriptor;
}

export function closeSync(descriptor) {
  withOpenFile(descriptor, ({ file }) => file[Symbol.dispose]());
  openFiles.delete(descriptor);
}

export const fstatSync = (descriptor, options) =>
  withOpenFile(descriptor, ({ file }) => toStatus(file.stat(), file.metadataHash(), options));
export const fsyncSync = () => {};

const applyUmask = (mode) => parseMode(mode) & ~process.umask();

function setMode({ ino }, mode, path) {
  if (!modes.setMode(BigInt(ino), parseMode(mode))) throw fileError("read-only", path);
}

export const chmodSync = (path, mode) => setMode(statSync(path), mode, path);
export const fchmodSync = (descriptor, mode) => setMode(fstatSync(descriptor), mode, descriptor);

/** Whether a read or write names a position. With null or -1, it continues where the last one ended. */
const isPosition = (position) => position != null && position >= 0;

export function readSync(descriptor, buffer, offset, length, position) {
  if (typeof offset === "object") ({ offset, length, position } = offset ?? {});
  const target = toBytes(buffer).subarray(offset).subarray(0, length);
  return withOpenFile(descriptor, (open) => {
    const count = readAt(open.file, target, Number(isPosition(position) ? position : open.position));
    if (!isPosition(position)) open.position += count;
    return count;
  });
}

/**
 * If `data` is text, `rest` is a position and an encoding. If it is bytes, `rest` is an offset, a length and a
 * position, or an object with those three.
 */
export function writeSync(descriptor, data, ...rest) {
  if (typeof rest[0] === "object" && rest[0]) rest = [rest[0].offset, rest[0].length, rest[0].position];
  const isText = typeof data === "string";
  const bytes = isText
    ? bytesOf(data, rest[1])
    : toBytes(data)
        .subarray(rest[0] ?? 0)
        .subarray(0, rest[1] ?? undefined);
  const position = isText ? rest[0] : rest[2];

  if (descriptor === 1 || descriptor === 2) {
    (descriptor === 1 ? process.stdout : process.stderr).write(bytes);
    return bytes.length;
  }
  return withOpenFile(descriptor, (open) => {
    writeAt(
      open.file,
      bytes,
      Number(open.appends ? open.file.stat().size : isPosition(position) ? position : open.position),
    );
    if (!isPosition(position)) open.position += bytes.length;
    return bytes.length;
  });
}

/** Reads from an open file's position to its end. */
function readRest(descriptor) {
  const bytes = new Uint8Array(fstatSync(descriptor).size);
  return bytes.subarray(0, readSync(descriptor, bytes));
}

/** `file` is a path or a descriptor. */
export function readFileSync(file, options) {
  const bytes = asBuffer(typeof file === "number" ? readRest(file) : readFile(resolve(file)));
  const { encoding } = optionsOf(options);
  return encoding ? bytes.toString(encoding) : bytes;
}

export function writeFileSync(file, data, options) {
  const { encoding, flag = "w", mode } = optionsOf(options);
  const bytes = bytesOf(data, encoding);
  if (typeof file === "number") return void writeSync(file, bytes);

  const descriptor = openSync(file, flag, mode);
  try {
    writeSync(descriptor, bytes);
  } finally {
    closeSync(descriptor);
  }
}

export const appendFileSync = (path, data, options) => writeFileSync(path, data, { flag: "a", ...optionsOf(options) });

export function copyFileSync(from, to, flags) {
  writeFileSync(to, readFileSync(from), { flag: flags & COPYFILE_EXCL ? "wx" : "w" });
  chmodSync(to, statSync(from).mode);
}

export function cpSync(from, to, options = {}) {
  [from, to] = [resolve(from), resolve(to)];
  if (options.filter) throw new TypeError("cp() with a filter isn't supported; use readdir() and copyFile()");

  const isFolder = statSync(from).isDirectory();
  if (isFolder && !options.recursive) throw fileError("is-directory", from);
  mkdirSync(isFolder ? to : paths.dirname(to), { recursive: true });
  if (isFolder) for (const name of readdirSync(from)) cpSync(`${from}/${name}`, `${to}/${name}`, options);
  else if (options.force !== false || !existsSync(to)) copyFileSync(from, to);
  else if (options.errorOnExist) throw fileError("exist", to);
}

export const unlinkSync = (path) => withFolder(resolve(path), (folder, name) => folder.unlinkFileAt(name));
export const renameSync = (from, to) =>
  withFolder(resolve(from), (folder, name) => withFolder(resolve(to), (...target) => folder.renameAt(name, ...target)));

/** Sets only the time of the last change, because files have no other. `modified` is a Date, or a number of seconds. */
export function utimesSync(path, _accessed, modified) {
  const milliseconds = modified instanceof Date ? modified.getTime() : Math.round(modified * 1000);
  const time = { seconds: BigInt(Math.floor(milliseconds / 1000)), nanoseconds: (milliseconds % 1000) * 1e6 };
  withFolder(resolve(path), (folder, name) =>
    folder.setTimesAt({}, name, { tag: "no-change" }, { tag: "timestamp", val: time }),
  );
}

export function readdirSync(path, options) {
  const entries = withFile(resolve(path), { directory: true }, { read: true }, (folder) => {
    const [stream, found] = [folder.readDirectory(), []];
    for (let entry; (entry = stream.readDirectoryEntry());)
      found.push(new Entry(entry.type, { name: entry.name, parentPath: path }));
    stream[Symbol.dispose]();
    return found.sort((a, b) => (a.name < b.name ? -1 : 1));
  });

  const folders = options?.recursive ? entries.filter((entry) => entry.isDirectory()) : [];
  const all = entries.concat(
    folders.flatMap(({ name }) => readdirSync(paths.join(path, name), { recursive: true, withFileTypes: true })),
  );
  return options?.withFileTypes
    ? all
    : all.map(({ name, parentPath }) => paths.relative(resolve(path), paths.join(resolve(parentPath), name)));
}

export function mkdirSync(path, options) {
  const folder = resolve(path);
  if (options?.recursive && statSync(folder, { throwIfNoEntry: false })?.isDirectory()) return undefined;

  // With `recursive`, Node returns the first folder that it had to create.
  const first = options?.recursive && (mkdirSync(paths.dirname(folder), options) ?? folder);
  const mode = applyUmask((typeof options === "object" ? options?.mode : options) ?? 0o777);
  withFolder(folder, (parent, name) => parent.createDirectoryAt(name));
  chmodSync(folder, mode);
  return first || undefined;
}

export function mkdtempSync(prefix) {
  const path = prefix + randomUUID().slice(0, 6);
  mkdirSync(path, 0o700);
  return path;
}

export function rmdirSync(path, options) {
  if (options?.recursive) for (const name of readdirSync(path)) rmSync(paths.join(resolve(path), name), options);
  withFolder(resolve(path), (folder, name) => folder.removeDirectoryAt(name));
}

export function rmSync(path, options) {
  const status = statSync(path, { throwIfNoEntry: !options?.force });
  if (status?.isDirectory() && options?.recursive) rmdirSync(path, options);
  else if (status) unlinkSync(path);
}
