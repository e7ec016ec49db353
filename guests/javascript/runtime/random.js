// Random numbers from the host. The engine's generator is seeded during the build, so it repeats in every instance.
import host from "wasi:random/random@0.2.12";

import { throwIfBuilding } from "./snapshot.js";
import { toBytes } from "./text.js";

const MAX_BYTES = 65536;
const words = new Uint32Array(256);
let used = words.length;

export function fillRandom(bytes) {
  throwIfBuilding();
  for (let at = 0; at < bytes.length; at += MAX_BYTES) bytes.set(host.getRandomBytes(BigInt(Math.min(bytes.length - at, MAX_BYTES))), at);
  return bytes;
}

export function getRandomValues(array) {
  if (array.byteLength > MAX_BYTES) throw new DOMException(`at most ${MAX_BYTES} bytes can be filled`, "QuotaExceededError");
  fillRandom(toBytes(array));
  return array;
}

export function random() {
  if (used === words.length) {
    getRandomValues(words);
    used = 0;
  }
  return ((words[used++] >>> 11) * 2 ** 32 + words[used++]) / 2 ** 53;
}

/** Each message for Lambda needs one, and making several together is faster. */
const uuids = [];

export function randomUUID() {
  if (uuids.length === 0) {
    const digits = fillRandom(new Uint8Array(256)).toHex();
    for (let at = 0; at < digits.length; at += 32) uuids.push(toUuid(digits.slice(at, at + 32)));
  }
  return uuids.pop();
}

/** Version 4, variant 1. */
function toUuid(hex) {
  const variant = "89ab"[parseInt(hex[16], 16) & 3];
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-4${hex.slice(13, 16)}-${variant}${hex.slice(17, 20)}-${hex.slice(20, 32)}`;
}
