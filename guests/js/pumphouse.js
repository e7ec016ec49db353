// The messages that a Pumphouse handler receives and the answers that it gives. pumphouse.d.ts documents them.
//
// This module is plain JavaScript, so you can test a handler in Node.

export class Unacceptable extends Error {}
export class DeliveryError extends Error {}

export const ack = () => ({ tag: "ack" });
export const defer = (milliseconds = null) => ({ tag: "defer", val: milliseconds });
export const reject = (description) => rejection("none", description);

const rejection = (reason, description) => ({ tag: "reject", val: { reason, description: String(description) } });

export class Message {
  constructor(fields = {}) {
    const body = fields.body ?? "";
    this.id = fields.id ?? "test-1";
    this.source = fields.source ?? "test";
    this.deliveryCount = (fields.deliveryCount ?? 0) >>> 0; // QuickJS passes it as a signed number
    this.headers = fields.headers ?? [];
    this.contentType = fields.contentType ?? null;
    this.orderingKey = fields.orderingKey ?? null;
    this.publishedAt = fields.publishedAt ?? null;
    this.body = typeof body === "string" ? encode(body) : body;
  }

  header(name) {
    return this.headers.find(([found]) => found === name)?.[1];
  }

  text() {
    return decode(this.body);
  }

  json() {
    const text = this.text();
    try {
      return JSON.parse(text);
    } catch (error) {
      throw new Unacceptable(`the body isn't JSON: ${error.message}`);
    }
  }
}

export function handler(handle) {
  return { handle: (fields) => answer(handle, new Message(fields)) };
}

function answer(handle, message) {
  try {
    const outcome = handle(message);
    if (typeof outcome?.tag === "string") return outcome;
    throw new TypeError("the handler must return ack(), defer() or reject()");
  } catch (error) {
    if (error instanceof Unacceptable) return rejection("unacceptable", error.message);
    if (error instanceof DeliveryError) return rejection("delivery-error", error.message);
    globalThis.console?.error?.(`deferred: ${error?.stack ?? error}`);
    return defer();
  }
}

// A component has no TextEncoder and no TextDecoder.

function encode(text) {
  const escaped = encodeURIComponent(text);
  const bytes = [];
  for (let at = 0; at < escaped.length; at++) {
    if (escaped[at] === "%") {
      bytes.push(parseInt(escaped.slice(at + 1, at + 3), 16));
      at += 2;
    } else {
      bytes.push(escaped.charCodeAt(at));
    }
  }
  return Uint8Array.from(bytes);
}

function decode(bytes) {
  let text = "";
  for (let at = 0; at < bytes.length; at += CHUNK) {
    text += String.fromCharCode.apply(null, bytes.subarray(at, at + CHUNK));
  }
  if (!/[\x80-\xff]/.test(text)) return text;
  try {
    return decodeURIComponent(text.replace(/[%\x80-\xff]/g, (byte) => ESCAPES[byte.charCodeAt(0)]));
  } catch {
    throw new Unacceptable("the body isn't UTF-8");
  }
}

const CHUNK = 8192;
const ESCAPES = Array.from({ length: 256 }, (_, byte) => "%" + byte.toString(16).padStart(2, "0"));
