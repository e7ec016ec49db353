// Reads and writes the handler's files, through wasi:filesystem. Errors have Node's codes, such as ENOENT.
import preopens from "wasi:filesystem/preopens@0.2.12";

import { MODULE_MARK, PACKAGES_FOLDER } from "./module-files.js";
import { throwIfBuilding } from "./snapshot.js";

const CHUNK = 64 * 1024;

const ERRORS = {
  "no-entry": "ENOENT: no such file or directory",
  exist: "EEXIST: file already exists",
  "is-directory": "EISDIR: illegal operation on a directory",
  "not-directory": "ENOTDIR: not a directory",
  "not-empty": "ENOTEMPTY: directory not empty",
  "read-only": "EROFS: read-only file system; write to /tmp",
  "not-permitted": "EPERM: operation not permitted",
  access: "EACCES: permission denied",
  "bad-descriptor": "EBADF: bad file descriptor",
  "insufficient-space": "ENOSPC: no space left; files in /tmp count towards `limits.memory`",
};

export function fileError(reason, path) {
  const text = ERRORS[reason] ?? `EIO: ${reason}`;
  return Object.assign(new Error(`${text}, '${path}'`), { code: text.split(":")[0], path });
}

/**
 * `[handle, path]` for each folder that the host offers. The longest path is first, so that `/tmp` matches before `/`.
 */
let folders;

/**
 * WASI has no absolute paths, only paths inside an open folder. So this takes an absolute, normalized path, and calls
 * `action` with the host's folder that contains it, and with the rest of the path.
 */
export function withFolder(path, action) {
  throwIfBuilding();
  folders ??= preopens.getDirectories().sort(([, a], [, b]) => b.length - a.length);
  const stored = isInPackage(path) ? PACKAGES_FOLDER + path : path;
  const [folder, name] = folders.find(([, name]) => name === "/" || stored === name || stored.startsWith(`${name}/`));
  return withNodeErrors(path, () => action(folder, stored.slice(name.length).replace(/^\//, "").toWellFormed() || "."));
}

const isInPackage = (path) => /\/node_modules(\/|$)/.test(path) && !path.startsWith("/tmp/");

/** Runs `action`, and turns the host's errors into Node's. */
export function withNodeErrors(path, action) {
  try {
    return action();
  } catch (error) {
    throw typeof error.payload === "string" ? fileError(error.payload, path) : error;
  }
}

/** Opens a file for the duration of `action`. */
export function withFile(path, openFlags, flags, action) {
  return withFolder(path, (folder, name) => {
    const file = folder.openAt({}, name, openFlags, flags);
    try {
      return action(file);
    } finally {
      file[Symbol.dispose]();
    }
  });
}

/** Reads from `position` until `target` is full or the file ends. Returns the number of bytes read. */
export function readAt(file, target, position) {
  let length = 0;
  while (length < target.length) {
    const [bytes] = file.read(BigInt(Math.min(target.length - length, CHUNK)), BigInt(position + length));
    if (bytes.length === 0) break;
    target.set(bytes, length);
    length += bytes.length;
  }
  return length;
}

export function writeAt(file, bytes, position) {
  for (let done = 0; done < bytes.length;)
    done += Number(file.write(bytes.subarray(done, done + CHUNK), BigInt(position + done)));
}

export function isFile(path) {
  try {
    return withFolder(path, (folder, name) => folder.statAt({}, name)).type === "regular-file";
  } catch (error) {
    if (error.code === "ENOENT" || error.code === "ENOTDIR") return false;
    throw error;
  }
}

/**
 * Throws if the component lacks the original contents of this file of a package. The build has then stored either a
 * marker, or rewritten code that only the module loader can use.
 */
export function throwIfLeftOut(path) {
  if (!isInPackage(path) || !isFile(path)) return;

  const start = new Uint8Array(MODULE_MARK.length);
  withFile(path, {}, { read: true }, (file) => readAt(file, start, 0));
  if (String.fromCharCode(...start) === MODULE_MARK)
    throw new Error(`the build left out ${path}, because it is code or too large; copy it into your project`);
}

export function readFile(path) {
  throwIfLeftOut(path);
  return readStoredFile(path);
}

export function readStoredFile(path) {
  return withFile(path, {}, { read: true }, (file) => {
    const { type, size } = file.stat();
    if (type === "directory") throw fileError("is-directory", path);

    const bytes = new Uint8Array(Number(size));
    readAt(file, bytes, 0);
    return bytes;
  });
}
