// Node's `Buffer`, from the package `buffer` for browsers. That package converts text with slow loops in JavaScript, so
// we replace those with the engine's and the host's functions.
import { Buffer } from "buffer";

import { decode, decodeLatin1, encode } from "../web/text.js";

export { Buffer };

const URL_SAFE = { alphabet: "base64url", omitPadding: true };

/**
 * Decodes Base64 as Node does, which skips invalid characters and accepts the alphabet for URLs. The engine's function
 * is strict, so we clean the text up if it fails.
 */
function fromBase64(text) {
  try {
    return Uint8Array.fromBase64(text);
  } catch {
    const digits = text
      .split("=", 1)[0]
      .replaceAll("-", "+")
      .replaceAll("_", "/")
      .replace(/[^A-Za-z0-9+/]/g, "");
    // A single digit at the end has too few bits for a byte.
    return Uint8Array.fromBase64(digits.length % 4 === 1 ? digits.slice(0, -1) : digits);
  }
}

/** Decodes hexadecimal digits as Node does, which stops at the first invalid pair. */
function fromHex(text) {
  try {
    return Uint8Array.fromHex(text);
  } catch {
    return Uint8Array.fromHex(/^(?:[\da-f]{2})*/i.exec(text)[0]);
  }
}

const ENCODERS = {
  __proto__: null,
  utf8: encode,
  "utf-8": encode,
  hex: fromHex,
  base64: fromBase64,
  base64url: fromBase64,
};
const DECODERS = {
  __proto__: null,
  utf8: decode,
  "utf-8": decode,
  latin1: decodeLatin1,
  binary: decodeLatin1,
  hex: (bytes) => bytes.toHex(),
  base64: (bytes) => bytes.toBase64(),
  base64url: (bytes) => bytes.toBase64(URL_SAFE),
};

const nameOf = (encoding) => (typeof encoding === "string" && encoding !== "" ? encoding.toLowerCase() : "utf8");

const NOT_ASCII = /[^\0-\x7f]/;
/** A shortcut for `byteLength`. For longer text, letting the host encode it is faster than this regular expression. */
const isShortAscii = (text) => text.length <= 32 && NOT_ASCII.exec(text) === null;

/** Turns this very Uint8Array into a Buffer, without copying it. */
export const asBuffer = (bytes) => Object.setPrototypeOf(bytes, Buffer.prototype);

const { from, byteLength, isEncoding } = Buffer;
const { toString, write } = Buffer.prototype;

Buffer.from = function (value, encoding, length) {
  const encoder = typeof value === "string" && ENCODERS[nameOf(encoding)];
  return encoder ? asBuffer(encoder(value)) : from(value, encoding, length);
};

Buffer.byteLength = function (value, encoding) {
  if (encoding === undefined && typeof value === "string" && isShortAscii(value)) return value.length;
  const encoder = typeof value === "string" && ENCODERS[nameOf(encoding)];
  return encoder ? encoder(value).length : byteLength(value, encoding);
};

Buffer.isEncoding = (encoding) => String(encoding).toLowerCase() === "base64url" || isEncoding(encoding);

Buffer.prototype.toString = Buffer.prototype.toLocaleString = function (encoding, start, end) {
  const decoder = DECODERS[nameOf(encoding)];
  if (!decoder) return toString.call(this, encoding, start, end);
  return decoder(
    start === undefined && end === undefined
      ? this
      : this.subarray(Math.max(start ?? 0, 0), Math.max(end ?? this.length, 0)),
  );
};

// The package doesn't know the name "base64url", but its "base64" reads both alphabets.
Buffer.prototype.write = function (text, ...rest) {
  return write.call(this, text, ...rest.map((value) => (value === "base64url" ? "base64" : value)));
};
