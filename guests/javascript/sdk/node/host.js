// Stands in for the host in unit tests. It has the exports of ../host.js.
import { AsyncLocalStorage } from "node:async_hooks";
import { Buffer, isUtf8 } from "node:buffer";
import { env } from "node:process";

/**
 * The running call of testing.js: its `messages`, what it has `published`, and its `hold`. Tests may run concurrently.
 * @type {AsyncLocalStorage<{ messages: readonly object[], published: object[], hold?: bigint }>}
 */
export const calls = new AsyncLocalStorage();

export const batch = {
  get messages() {
    return calls.getStore()?.messages ?? [];
  },
};

export const secrets = { get: (name) => env[name] };
export const settings = secrets;

export const subscription = {
  hold(milliseconds) {
    const call = calls.getStore();
    if (call) call.hold = milliseconds;
  },
};

export const batchPublisher = {
  publish: (cause, destination, message) => calls.getStore()?.published.push({ cause, destination, ...message }),
};

export const publisher = {
  publish(destination, message) {
    if (batch.messages.length > 1) throw new Error("in a batch, publish() needs the option causedBy");
    batchPublisher.publish(0, destination, message);
  },
};

export function throwIfBuilding() {}

export function throwIfNoMessage(caller) {
  if (!calls.getStore()) throw new Error(`${caller} needs a call; use answer() from "pumphouse/testing"`);
}

export const encode = (text) => new TextEncoder().encode(text);
export const decode = (bytes, isStrict) => (isStrict && !isUtf8(bytes) ? null : Buffer.from(bytes).toString());

export const toBytes = (data) =>
  ArrayBuffer.isView(data) ? new Uint8Array(data.buffer, data.byteOffset, data.byteLength) : new Uint8Array(data);

export function parseJson(text) {
  try {
    return JSON.parse(text.replace(/^\ufeff/, ""));
  } catch {
    throw new SyntaxError("the body isn't JSON");
  }
}
