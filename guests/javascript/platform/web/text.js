// Converts between text and bytes. The host does that, which is much faster than a loop in JavaScript.
import host from "pumphouse:native/text@1.0.0";

import { snapshot, throwIfBuilding } from "../../engine/snapshot.js";

/** The most bytes that one call of the host's helper functions (the interfaces in `pumphouse:native`) accepts. */
export const MAX_NATIVE_BYTES = 256 * 1024;
/** A string of this length always fits into `MAX_NATIVE_BYTES`, because each UTF-16 unit needs at most three bytes. */
const MAX_CHARACTERS = 64 * 1024;

/**
 * Returns one byte for each character, and throws if one is above U+00FF. The detour through Base64 avoids a slow loop
 * in JavaScript.
 */
export const encodeLatin1 = (text) => Uint8Array.fromBase64(btoa(text));
export const decodeLatin1 = (bytes) => atob(bytes.toBase64());

export function encode(text) {
  text = text.toWellFormed();
  // The build loads libraries ahead of time, and there is no host to call then. `encodeURI` writes the bytes of UTF-8
  // as `%C3%A9`, and `unescape` makes each a character.
  if (snapshot.isBuilding) return encodeLatin1(unescape(encodeURI(text)));
  if (text.length <= MAX_CHARACTERS) return host.encode(text);

  const parts = [];
  for (let start = 0, end; start < text.length; start = end) {
    end = start + MAX_CHARACTERS;
    // Keeps the two halves of a surrogate pair together.
    if (text.codePointAt(end - 1) > 0xffff) end--;
    parts.push(host.encode(text.slice(start, end)));
  }
  return concat(parts);
}

/** Parses a body. Skips a byte order mark. Unlike that of `JSON.parse`, its SyntaxError doesn't quote the text. */
export function parseJson(text) {
  try {
    return JSON.parse(text[0] === "\ufeff" ? text.slice(1) : text);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    const place = / \(line \d+ column \d+\)$/.exec(error.message)?.[0] ?? "";
    // Leave out the cause, which would be logged too.
    throw new SyntaxError(`the body isn't JSON${place}`);
  }
}

/** Decodes UTF-8. Invalid bytes become U+FFFD. With `isStrict`, they make the result null instead. */
export function decode(bytes, isStrict = false) {
  if (snapshot.isBuilding) return decodeWithoutHost(bytes);
  if (bytes.length <= MAX_NATIVE_BYTES) return host.decode(bytes, isStrict) ?? null;

  const parts = [];
  for (let start = 0, end; start < bytes.length; start = end) {
    end = start + MAX_NATIVE_BYTES < bytes.length ? characterBoundary(bytes, start + MAX_NATIVE_BYTES) : bytes.length;
    parts.push(host.decode(bytes.subarray(start, end), isStrict) ?? null);
  }
  return parts.includes(null) ? null : parts.join("");
}

/**
 * Decodes UTF-8 during the build, by reversing the trick in `encode`. It can't replace invalid bytes. For those it
 * throws. The build then doesn't load the calling library ahead of time, and each instance loads it with the host's
 * decoder.
 */
function decodeWithoutHost(bytes) {
  try {
    return decodeURIComponent(escape(decodeLatin1(bytes)));
  } catch {
    throwIfBuilding();
  }
}

/**
 * Returns `end`, or the start of the character that `end` would split. In UTF-8, a character of several bytes starts
 * with a byte from 0xc0 on, which tells its length. Its other bytes are between 0x80 and 0xbf.
 */
function characterBoundary(bytes, end) {
  for (let at = end - 1; at >= end - 3 && bytes[at] >= 0x80; at--) {
    if (bytes[at] < 0xc0) continue;
    const length = bytes[at] >= 0xf0 ? 4 : bytes[at] >= 0xe0 ? 3 : 2;
    return at + length > end ? at : end;
  }
  return end;
}

/** Joins arrays of bytes. If there is only one, it is returned without a copy. */
export function concat(parts) {
  if (parts.length === 1) return parts[0];

  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  for (let index = 0, at = 0; index < parts.length; index++) {
    bytes.set(parts[index], at);
    at += parts[index].length;
  }
  return bytes;
}

/** Returns a Uint8Array that shares the memory of an ArrayBuffer or a view. */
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
    const written = bytes.length <= target.length ? bytes.length : characterBoundary(bytes, target.length);
    target.set(bytes.subarray(0, written));
    return { read: written === bytes.length ? text.length : decode(bytes.subarray(0, written)).length, written };
  }
}

/**
 * Decodes a part of a stream. Returns `[text, count]`, where `count` bytes at the end were left over because they start
 * a character that the next part completes. Returns null for invalid bytes if `isStrict`.
 */
function decodePart(encoding, bytes, isStrict, isLast) {
  if (encoding === "utf-8") {
    const end = isLast ? bytes.length : characterBoundary(bytes, bytes.length);
    const text = decode(bytes.subarray(0, end), isStrict);
    return text === null ? null : [text, bytes.length - end];
  }

  let [text, start] = ["", 0];
  for (;;) {
    const end = Math.min(start + MAX_NATIVE_BYTES, bytes.length);
    const part = host.decodePart(encoding, bytes.subarray(start, end), isStrict, isLast && end === bytes.length);
    if (!part) return null;
    text += part[0];
    if (end === bytes.length) return [text, part[1]];
    start = end - part[1];
  }
}

function findEncoding(label) {
  if (/^utf-?8$/i.test(label)) return "utf-8";

  throwIfBuilding();
  const encoding = host.findEncoding(String(label).slice(0, MAX_CHARACTERS).toWellFormed());
  if (encoding) return encoding;
  throw Object.assign(new RangeError(`the encoding "${label}" isn't supported`), {
    code: "ERR_ENCODING_NOT_SUPPORTED",
  });
}

export class TextDecoder {
  /** The first bytes of a character that the next chunk completes. */
  #incomplete = [];
  /** A byte order mark (BOM) is removed only at the start of a stream. */
  #isAtStart = true;

  constructor(label = "utf-8", { fatal = false, ignoreBOM = false } = {}) {
    Object.assign(this, { encoding: findEncoding(label), fatal, ignoreBOM });
  }

  decode(data = new Uint8Array(), { stream = false } = {}) {
    const bytes = this.#incomplete.length > 0 ? concat([this.#incomplete, toBytes(data)]) : toBytes(data);
    const skipsBOM = this.#isAtStart && !this.ignoreBOM && this.encoding.startsWith("utf-");
    const [text, incompleteLength = 0] = decodePart(this.encoding, bytes, Boolean(this.fatal), !stream) ?? [];
    this.#incomplete = bytes.slice(bytes.length - incompleteLength);
    this.#isAtStart = !stream || (this.#isAtStart && text === "");

    if (text === undefined) {
      const error = new TypeError(`the data isn't ${this.encoding.toUpperCase()}`);
      throw Object.assign(error, { code: "ERR_ENCODING_INVALID_ENCODED_DATA" });
    }
    return skipsBOM && text[0] === "\ufeff" ? text.slice(1) : text;
  }
}
