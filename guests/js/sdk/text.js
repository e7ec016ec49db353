// UTF-8. The engine's functions for URIs do the work, because they are faster than a loop in JavaScript.

/** Text is decoded in chunks, because its escaped form is three times as large. */
const CHUNK = 8192;
const ASCII = /^[\0-\x7f]*$/;

/** Matches a character of several bytes, or as much of its beginning as is valid, or an invalid byte. */
const SEQUENCE = new RegExp(
  "[\xc2-\xdf][\x80-\xbf]" +
    "|(?:\xe0[\xa0-\xbf]|\xed[\x80-\x9f]|[\xe1-\xec\xee\xef][\x80-\xbf])[\x80-\xbf]?" +
    "|(?:\xf0[\x90-\xbf]|\xf4[\x80-\x8f]|[\xf1-\xf3][\x80-\xbf])[\x80-\xbf]{0,2}" +
    "|[\x80-\xff]",
  "g",
);

const sequenceLength = (first) => (first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2);

export function encode(text) {
  return Uint8Array.fromBase64(btoa(unescape(encodeURI(text.toWellFormed()))));
}

/** `onInvalid` returns the replacement for invalid bytes, or throws. */
export function decode(bytes, onInvalid) {
  if (bytes.length <= CHUNK) return decodeChunk(bytes, onInvalid);
  const parts = [];
  for (let start = 0, end; start < bytes.length; start = end) {
    end = start + CHUNK < bytes.length ? boundary(bytes, start + CHUNK) : bytes.length;
    parts.push(decodeChunk(bytes.subarray(start, end), onInvalid));
  }
  return parts.join("");
}

function decodeChunk(bytes, onInvalid) {
  const binary = atob(bytes.toBase64()); // one character for each byte
  if (ASCII.test(binary)) return binary;
  try {
    return decodeURIComponent(escape(binary));
  } catch (error) {
    if (!(error instanceof URIError)) throw error;
    return binary.replace(SEQUENCE, (found) =>
      found.length === sequenceLength(found.charCodeAt(0)) ? decodeURIComponent(escape(found)) : onInvalid(),
    );
  }
}

/** Moves `end` back if it would split a character. */
function boundary(bytes, end) {
  for (let at = end - 1; at >= end - 3 && bytes[at] >= 0x80; at--) {
    if (bytes[at] >= 0xc0) return at + sequenceLength(bytes[at]) > end ? at : end;
  }
  return end;
}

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
    const added = toBytes(data);
    const bytes = new Uint8Array(this.#incomplete.length + added.length);
    bytes.set(this.#incomplete);
    bytes.set(added, this.#incomplete.length);
    const end = stream ? boundary(bytes, bytes.length) : bytes.length;
    const skipsBOM = this.#isAtStart && !this.ignoreBOM;
    this.#incomplete = bytes.slice(end);
    this.#isAtStart = !stream || (this.#isAtStart && end === 0);
    const text = decode(bytes.subarray(0, end), () => {
      if (this.fatal) throw new TypeError("the data isn't UTF-8");
      return "\ufffd";
    });
    return skipsBOM && text[0] === "\ufeff" ? text.slice(1) : text;
  }
}
