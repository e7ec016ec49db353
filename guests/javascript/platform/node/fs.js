// node:fs. Files are in memory, so the asynchronous functions do their work immediately and report it later.
import { constants } from "./fs-constants.js";
import * as sync from "./fs-sync.js";
import Stream from "./stream.js";

const promises = { constants };
const fs = { constants, promises };

/** For each function, the system call that Node names in its errors. The other functions use their own names. */
const SYSTEM_CALLS = {
  appendFile: "open",
  copyFile: "copyfile",
  readFile: "open",
  readdir: "scandir",
  realpath: "lstat",
  rm: "lstat",
  utimes: "utime",
  writeFile: "open",
};

/** Returns a function whose errors look like `ENOENT: no such file or directory, unlink '/tmp/a'`. */
function withSystemCall(syscall, action) {
  return (...values) => {
    try {
      return action(...values);
    } catch (error) {
      if (error.path === undefined) throw error;
      throw Object.assign(error, { syscall, message: error.message.replace(", '", `, ${syscall} '`) });
    }
  };
}

/** Takes the place of a missing callback, so that a failure isn't lost. */
function throwIfError(error) {
  if (error) throw error;
}

// For example, `readFileSync` gives `fs.promises.readFile`, and `fs.readFile` with a callback.
for (const syncName of Object.keys(sync)) {
  const name = syncName.replace(/Sync$/, "");
  const action = (fs[syncName] = withSystemCall(SYSTEM_CALLS[name] ?? name, sync[syncName]));
  promises[name] = async (...values) => action(...values);
  fs[name] = (...values) => {
    const done = typeof values.at(-1) === "function" ? values.pop() : throwIfError;
    try {
      // The callbacks of `read` and `write` also get the buffer.
      const extra = name === "read" || name === "write" ? [values[1]] : [];
      process.nextTick(done, null, action(...values), ...extra);
    } catch (error) {
      process.nextTick(done, error);
    }
  };
}

fs.realpath.native = fs.realpath;
fs.realpathSync.native = fs.realpathSync;
fs.exists = (path, done) => process.nextTick(done, sync.existsSync(path));
promises.open = async (...values) => new FileHandle(fs.openSync(...values));

class FileHandle {
  constructor(descriptor) {
    this.fd = descriptor;
  }

  async read(target, ...rest) {
    // The only argument may also be an object with the buffer and the other options.
    const isBuffer = ArrayBuffer.isView(target);
    const buffer = isBuffer ? target : (target?.buffer ?? Buffer.alloc(16 * 1024));
    return { bytesRead: fs.readSync(this.fd, buffer, ...(isBuffer ? rest : [target])), buffer };
  }

  async write(buffer, ...rest) {
    return { bytesWritten: fs.writeSync(this.fd, buffer, ...rest), buffer };
  }

  readFile = (options) => promises.readFile(this.fd, options);
  writeFile = (data, options) => promises.writeFile(this.fd, data, options);
  appendFile = this.writeFile;
  stat = (options) => promises.fstat(this.fd, options);
  chmod = (mode) => promises.fchmod(this.fd, mode);
  sync = () => promises.fsync(this.fd);

  async close() {
    if (this.fd >= 0) fs.closeSync(this.fd);
    this.fd = -1;
  }

  [Symbol.asyncDispose]() {
    return this.close();
  }
}

/** Returns the options with which a stream opens its file, and closes it at the end. */
function lifecycle(path, flags, descriptor, mode) {
  return {
    construct(done) {
      const opened = (error, fd) => {
        this.fd = fd;
        done(error);
        if (!error) this.emit("open", fd);
      };
      if (descriptor == null) fs.open(path, flags, mode, opened);
      else opened(null, descriptor);
    },
    destroy(error, done) {
      if (this.fd !== undefined) sync.closeSync(this.fd);
      done(error);
    },
  };
}

const optionsOf = (options) => (typeof options === "string" ? { encoding: options } : (options ?? {}));

// The streams aren't classes, because graceful-fs and its many users call them without `new`.
function ReadStream(path, options) {
  if (!(this instanceof ReadStream)) return new ReadStream(path, options);
  const { encoding, fd, start, end = Infinity, highWaterMark = 64 * 1024 } = optionsOf(options);
  Stream.Readable.call(this, { encoding, highWaterMark, ...lifecycle(path, "r", fd) });
  Object.assign(this, { path, start, end, bytesRead: 0 });
}

Object.setPrototypeOf(ReadStream, Stream.Readable);
Object.assign(Object.setPrototypeOf(ReadStream.prototype, Stream.Readable.prototype), {
  _read(size) {
    const position = (this.start ?? 0) + this.bytesRead;
    const buffer = Buffer.alloc(Math.min(size, this.end + 1 - position));
    fs.read(this.fd, buffer, 0, buffer.length, position, (error, count) => {
      if (error) return this.destroy(error);
      this.bytesRead += count;
      this.push(count > 0 ? buffer.subarray(0, count) : null);
    });
  },

  close(done) {
    this.destroy(null, done);
  },
});

function WriteStream(path, options) {
  if (!(this instanceof WriteStream)) return new WriteStream(path, options);
  const { encoding, fd, start, flags = "w", mode } = optionsOf(options);
  Stream.Writable.call(this, { defaultEncoding: encoding, ...lifecycle(path, flags, fd, mode) });
  Object.assign(this, { path, start, bytesWritten: 0 });
}

Object.setPrototypeOf(WriteStream, Stream.Writable);
Object.assign(Object.setPrototypeOf(WriteStream.prototype, Stream.Writable.prototype), {
  _write(chunk, _, done) {
    fs.write(this.fd, chunk, 0, chunk.length, this.start === undefined ? null : this.start + this.bytesWritten, done);
    this.bytesWritten += chunk.length;
  },

  close(done) {
    this.end(done);
  },
});

export default Object.assign(fs, {
  ReadStream,
  WriteStream,
  createReadStream: (path, options) => new ReadStream(path, options),
  createWriteStream: (path, options) => new WriteStream(path, options),
});
