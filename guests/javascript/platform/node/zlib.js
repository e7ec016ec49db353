// node:zlib. gzip and deflate come from pako, a port of the library that Node uses.
import host from "pumphouse:native/hashes@1.0.0";

import { throwIfBuilding } from "../../engine/snapshot.js";
import { MAX_NATIVE_BYTES, toBytes } from "../web/text.js";
import { asBuffer } from "./buffer.js";
import Stream from "./stream.js";
import { refuse } from "./unsupported.js";

export const constants = {
  Z_NO_FLUSH: 0,
  Z_SYNC_FLUSH: 2,
  Z_FINISH: 4,
  Z_NO_COMPRESSION: 0,
  Z_BEST_SPEED: 1,
  Z_BEST_COMPRESSION: 9,
  Z_DEFAULT_COMPRESSION: -1,
};
export const { Z_SYNC_FLUSH } = constants;

// Values for zlib's option `windowBits`. All ask for the largest window, 15 bits, but they also select the format.
const DEFLATE = 15;
const RAW_DEFLATE = -15;
const GZIP = 31;
const GZIP_OR_DEFLATE = 47;

const FIRST_BYTE_OF_GZIP = 0x1f;

const bytesOf = (data) => (typeof data === "string" ? Buffer.from(data) : toBytes(data));

/** Returns the functions `write` and `end`, which pass their output to `emit`. */
function createCodec(isPacking, windowBits, options, emit) {
  const { level = -1, strategy = 0, dictionary, finishFlush, maxOutputLength = Infinity } = options ?? {};
  const pako = require("pako");
  const codec = isPacking
    ? new pako.Deflate({ windowBits, level, strategy, dictionary })
    : new pako.Inflate({ windowBits, ...(dictionary && { dictionary }) });

  let length = 0;
  codec.onData = (bytes) => {
    if ((length += bytes.length) > maxOutputLength)
      throw Object.assign(new RangeError("the output is larger than `maxOutputLength`"), {
        code: "ERR_BUFFER_TOO_LARGE",
      });
    emit(asBuffer(bytes.subarray()));
  };

  function push(bytes, isLast) {
    // A gzip file may consist of several gzip streams in a row. If one ends exactly at the end of a chunk of input,
    // pako considers the whole file finished, and would drop the rest. So we reset the decoder.
    const readsGzip = !isPacking && (windowBits === GZIP || windowBits === GZIP_OR_DEFLATE);
    if (codec.ended && readsGzip && bytes[0] === FIRST_BYTE_OF_GZIP)
      Object.assign(codec, new pako.Inflate({ windowBits }));
    codec.push(bytes, isLast);
    if (codec.err) throw Object.assign(new Error(codec.msg || "invalid compressed data"), { code: "Z_DATA_ERROR" });
  }

  return {
    write: (bytes) => void (bytes.length > 0 && push(bytes, false)),
    end() {
      if (isPacking) return push(new Uint8Array(), true);
      if (codec.ended) return;
      if (finishFlush !== constants.Z_SYNC_FLUSH)
        throw Object.assign(new Error("unexpected end of file"), { code: "Z_BUF_ERROR" });
      // With Z_SYNC_FLUSH, the caller accepts incomplete input. We emit the last output, which pako still holds because
      // it didn't fill a buffer.
      if (codec.strm.next_out > 0 && codec.strm.avail_out > 0)
        codec.onData(codec.strm.output.subarray(0, codec.strm.next_out));
    },
  };
}

/**
 * Runs `action`, and passes its result or error to `done`. The successful call of `done` is outside of `try`.
 * Otherwise, if `done` threw, it would be called a second time.
 */
function attempt(action, done) {
  let result;
  try {
    result = action();
  } catch (error) {
    return done(error);
  }
  done(null, result);
}

/** Returns the four exports of a format, in the order of `gzipSync`, `gzip`, `createGzip` and `Gzip`. */
function format(isPacking, windowBits) {
  function convert(data, options) {
    const chunks = [];
    const codec = createCodec(isPacking, windowBits, options, (chunk) => chunks.push(chunk));
    codec.write(bytesOf(data));
    codec.end();
    return Buffer.concat(chunks);
  }

  class FormatStream extends Stream.Transform {
    constructor(options) {
      const codec = createCodec(isPacking, windowBits, options, (chunk) => this.push(chunk));
      super({
        transform: (chunk, _, done) => attempt(() => codec.write(chunk), done),
        flush: (done) => attempt(codec.end, done),
      });
    }

    close() {
      this.destroy();
    }
  }

  // Without options, the callback is the second argument.
  const callBack = (data, options, done) =>
    process.nextTick(attempt, () => convert(data, done && options), done ?? options);
  return [convert, callBack, (options) => new FormatStream(options), FormatStream];
}

export const [gzipSync, gzip, createGzip, Gzip] = format(true, GZIP);
export const [deflateSync, deflate, createDeflate, Deflate] = format(true, DEFLATE);
export const [deflateRawSync, deflateRaw, createDeflateRaw, DeflateRaw] = format(true, RAW_DEFLATE);
export const [gunzipSync, gunzip, createGunzip, Gunzip] = format(false, GZIP);
export const [inflateSync, inflate, createInflate, Inflate] = format(false, DEFLATE);
export const [inflateRawSync, inflateRaw, createInflateRaw, InflateRaw] = format(false, RAW_DEFLATE);
export const [unzipSync, unzip, createUnzip, Unzip] = format(false, GZIP_OR_DEFLATE);

// `createBrotliDecompress` stays undefined: HTTP clients would ask servers for Brotli if it existed.
export const brotliCompressSync = refuse("Brotli", "use gzip");
export {
  brotliCompressSync as brotliCompress,
  brotliCompressSync as brotliDecompress,
  brotliCompressSync as brotliDecompressSync,
};

export function crc32(data, checksum = 0) {
  throwIfBuilding();
  const bytes = bytesOf(data);
  // We pass the checksum as a signed number (`| 0`), because componentize-qjs would clamp a large unsigned one. `>>> 0`
  // makes the result unsigned again, as in Node.
  for (let at = 0; at < bytes.length; at += MAX_NATIVE_BYTES)
    checksum = host.crc32(checksum | 0, bytes.subarray(at, at + MAX_NATIVE_BYTES));
  return checksum >>> 0;
}
