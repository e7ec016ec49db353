// Converts between text and bytes. The host does UTF-8, which is much faster than a loop in JavaScript.
import host from "pumphouse:native/text@1.0.0";

import { snapshot, throwIfBuilding } from "./snapshot.js";

/** The most that a function of `pumphouse:native` accepts. */
export const MAX_NATIVE_BYTES = 256 * 1024;
/** A character needs up to three bytes. */
const MAX_CHARACTERS = 64 * 1024;

/** One byte for each character. Throws if one is above U+00FF. */
export const encodeLatin1 = (text) => Uint8Array.fromBase64(btoa(text));
export const decodeLatin1 = (bytes) => atob(bytes.toBase64());

export function encode(text) {
  text = text.toWellFormed();
  if (snapshot.isBuilding) return encodeLatin1(unescape(encodeURI(text)));
  if (text.length <= MAX_CHARACTERS) return host.encode(text);

  const parts = [];
  for (let start = 0, end; start < text.length; start = end) {
    end = start + MAX_CHARACTERS;
    if (text.codePointAt(end - 1) > 0xffff) end--;
    parts.push(host.encode(text.slice(start, end)));
  }
  return concat(parts);
}

/** Invalid bytes become U+FFFD. With `isStrict`, the result is null instead. */
export function decode(bytes, isStrict = false) {
  if (snapshot.isBuilding) return decodeWithoutHost(bytes);
  if (bytes.length <= MAX_NATIVE_BYTES) return host.decode(bytes, isStrict) ?? null;

  const parts = [];
  for (let start = 0, end; start < bytes.length; start = end) {
    end = start + MAX_NATIVE_BYTES < bytes.length ? boundary(bytes, start + MAX_NATIVE_BYTES) : bytes.length;
    parts.push(host.decode(bytes.subarray(start, end), isStrict) ?? null);
  }
  return parts.includes(null) ? null : parts.join("");
}

function decodeWithoutHost(bytes) {
  try {
    return decodeURIComponent(escape(decodeLatin1(bytes)));
  } catch {
    throwIfBuilding();
  }
}

/** Moves `end` back if it would split a character. */
function boundary(bytes, end) {
  for (let at = end - 1; at >= end - 3 && bytes[at] >= 0x80; at--) {
    if (bytes[at] >= 0xc0) return at + (bytes[at] >= 0xf0 ? 4 : bytes[at] >= 0xe0 ? 3 : 2) > end ? at : end;
  }
  return end;
}

/** A single part isn't copied. */
export function concat(parts) {
  if (parts.length === 1) return parts[0];

  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  parts.reduce((at, part) => (bytes.set(part, at), at + part.length), 0);
  return bytes;
}

/** Returns a view of the same memory. */
export function toBytes(data) {
  if (ArrayBuffer.isView(data)) return new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
  if (data instanceof ArrayBuffer) return new Uint8Array(data);
  throw new TypeError("expected bytes, such as a Uint8Array");
}

export class TextEncoder {
  encoding = "utf-8";

  encode(text = "") {
    return encode(String(text));
  }

  encodeInto(text, target) {
    const bytes = encode(text);
    const written = bytes.length <= target.length ? bytes.length : boundary(bytes, target.length);
    target.set(bytes.subarray(0, written));
    return { read: written === bytes.length ? text.length : decode(bytes.subarray(0, written)).length, written };
  }
}

export class TextDecoder {
  encoding = "utf-8";
  #incomplete = [];
  #isAtStart = true;

  constructor(encoding = "utf-8", { fatal = false, ignoreBOM = false } = {}) {
    if (!/^utf-?8$/i.test(encoding)) throw new RangeError(`TextDecoder supports only UTF-8, not ${encoding}`);
    Object.assign(this, { fatal, ignoreBOM });
  }

  decode(data = new Uint8Array(), { stream = false } = {}) {
    const bytes = this.#incomplete.length > 0 ? concat([this.#incomplete, toBytes(data)]) : toBytes(data);
    const end = stream ? boundary(bytes, bytes.length) : bytes.length;
    const skipsBOM = this.#isAtStart && !this.ignoreBOM;
    this.#incomplete = bytes.slice(end);
    this.#isAtStart = !stream || (this.#isAtStart && end === 0);

    const text = decode(bytes.subarray(0, end), Boolean(this.fatal));
    if (text === null) throw new TypeError("the data isn't UTF-8");
    return skipsBOM && text[0] === "\ufeff" ? text.slice(1) : text;
  }
}
