// Random numbers from the host. We can't use the engine's generator: it is seeded during the build, so every instance
// would get the same numbers.
import host from "wasi:random/random@0.2.12";

import { throwIfBuilding } from "../../engine/snapshot.js";
import { toBytes } from "./text.js";

const MAX_BYTES = 65536;
/** Random bits for `Math.random`, so that it needn't call the host each time. `used` counts the words that are gone. */
const words = new Uint32Array(256);
let used = words.length;

export function fillRandom(bytes) {
  throwIfBuilding();
  for (let at = 0; at < bytes.length; at += MAX_BYTES)
    bytes.set(host.getRandomBytes(BigInt(Math.min(bytes.length - at, MAX_BYTES))), at);
  return bytes;
}

export function getRandomValues(array) {
  if (array.byteLength > MAX_BYTES)
    throw new DOMException(`at most ${MAX_BYTES} bytes can be filled`, "QuotaExceededError");
  fillRandom(toBytes(array));
  return array;
}

export function random() {
  if (used === words.length) {
    getRandomValues(words);
    used = 0;
  }
  // A number has 53 bits of precision: 21 from one word, and 32 from the next.
  return ((words[used++] >>> 11) * 2 ** 32 + words[used++]) / 2 ** 53;
}

/** Unused UUIDs. Each call of a Lambda function needs one, and generating them in batches is faster. */
const uuids = [];

export function randomUUID() {
  if (uuids.length === 0) {
    const digits = fillRandom(new Uint8Array(256)).toHex();
    for (let at = 0; at < digits.length; at += 32) uuids.push(toUuid(digits.slice(at, at + 32)));
  }
  return uuids.pop();
}

/**
 * Formats 32 random hexadecimal digits as a UUID. The standard requires that the 13th digit is 4 (the version), and
 * that the 17th starts with the bits `10`.
 */
function toUuid(hex) {
  const variant = "89ab"[parseInt(hex[16], 16) & 3];
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-4${hex.slice(13, 16)}-${variant}${hex.slice(17, 20)}-${hex.slice(20, 32)}`;
}
