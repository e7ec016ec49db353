// Blob, File and FormData.
import { randomUUID } from "../random.js";
import { concat, decode, encode, toBytes } from "../text.js";
import { makeIterable } from "../url.js";
import { checkValue } from "./headers.js";

/** Returns a blob's bytes immediately, and without copying them. */
export let bytesOf;

export class Blob {
  #bytes;

  constructor(parts = [], { type = "" } = {}) {
    const copy = (part) =>
      ArrayBuffer.isView(part) || part instanceof ArrayBuffer ? toBytes(part).slice() : encode(String(part));
    this.#bytes = concat(Array.from(parts, (part) => (part instanceof Blob ? part.#bytes : copy(part))));
    this.type = /^[ -~]*$/.test(type) ? String(type).toLowerCase() : "";
  }

  static {
    bytesOf = (blob) => blob.#bytes;
  }

  get size() {
    return this.#bytes.length;
  }

  slice(start, end, type) {
    return new Blob([this.#bytes.subarray(start, end)], { type });
  }

  async bytes() {
    return this.#bytes.slice();
  }

  async arrayBuffer() {
    return this.#bytes.slice().buffer;
  }

  async text() {
    return decode(this.#bytes);
  }

  stream() {
    return ReadableStream.from([this.#bytes.slice()]);
  }

  get [Symbol.toStringTag]() {
    return this instanceof File ? "File" : "Blob";
  }
}

export class File extends Blob {
  constructor(parts, name, options = {}) {
    super(parts, options);
    Object.assign(this, { name: String(name), lastModified: options.lastModified ?? Date.now() });
  }
}

function toEntry(name, value, filename) {
  if (!(value instanceof Blob)) return [String(name), String(value)];
  const isNamed = value instanceof File && filename === undefined;
  return [String(name), isNamed ? value : new File([value], filename ?? "blob", { type: value.type })];
}

export class FormData {
  #entries = [];

  append(name, value, filename) {
    this.#entries.push(toEntry(name, value, filename));
  }

  set(name, value, filename) {
    const at = this.#entries.findIndex(([found]) => found === String(name));
    this.delete(name);
    this.#entries.splice(at < 0 ? this.#entries.length : at, 0, toEntry(name, value, filename));
  }

  delete(name) {
    this.#entries = this.#entries.filter(([found]) => found !== String(name));
  }

  get(name) {
    return this.getAll(name)[0] ?? null;
  }

  getAll(name) {
    return this.#entries.filter(([found]) => found === String(name)).map(([, value]) => value);
  }

  has(name) {
    return this.getAll(name).length > 0;
  }

  *entries() {
    for (const entry of this.#entries) yield [...entry];
  }
}

makeIterable(FormData, "FormData");

/** Encodes a form as the body of a request. The blob's type is the value for `content-type`. */
export function toMultipart(form) {
  const boundary = `form-${randomUUID()}`;
  const lines = (text) => text.replace(/\r\n?|\n/g, "\r\n");
  const quote = (text) => `"${text.replace(/["\r\n]/g, encodeURIComponent)}"`;

  const parts = [...form].flatMap(([name, value]) => {
    const start = `--${boundary}\r\nContent-Disposition: form-data; name=${quote(lines(name))}`;
    if (typeof value === "string") return `${start}\r\n\r\n${lines(value)}\r\n`;

    const type = checkValue("content-type", value.type || "application/octet-stream");
    return [`${start}; filename=${quote(value.name)}\r\nContent-Type: ${type}\r\n\r\n`, value, "\r\n"];
  });
  return new Blob([...parts, `--${boundary}--\r\n`], { type: `multipart/form-data; boundary=${boundary}` });
}
