// Random numbers from the host. The engine's generator is seeded during the build, so it repeats in every instance.
import host from "wasi:random/random@0.2.12";

import { isBuilding, requireMessage } from "./event-loop.js";
import { toBytes } from "./text.js";

const MAX_BYTES = 65536;
const engineRandom = Math.random;
const words = new Uint32Array(256);
let used = words.length;

export function random() {
  if (isBuilding) return engineRandom();
  if (used === words.length) {
    crypto.getRandomValues(words);
    used = 0;
  }
  return ((words[used++] >>> 11) * 2 ** 32 + words[used++]) / 2 ** 53;
}

export const crypto = {
  getRandomValues(array) {
    requireMessage("crypto's functions");
    const bytes = toBytes(array);
    if (bytes.length > MAX_BYTES) throw new RangeError(`getRandomValues() fills at most ${MAX_BYTES} bytes`);
    bytes.set(host.getRandomBytes(bytes.length));
    return array;
  },

  randomUUID() {
    const bytes = crypto.getRandomValues(new Uint8Array(16));
    bytes[6] = 0x40 | (bytes[6] & 0x0f); // version 4
    bytes[8] = 0x80 | (bytes[8] & 0x3f); // variant 1
    return bytes.toHex().replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  },
};
