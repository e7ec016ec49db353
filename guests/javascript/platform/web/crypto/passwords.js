// What logins need: PBKDF2 for MongoDB, and encryption with RSA for MySQL without TLS.
import host from "pumphouse:native/hashes@1.0.0";

import { fillRandom } from "../random.js";
import { concat } from "../text.js";
import { Hasher } from "./hash.js";
import { numbersOf } from "./keys.js";

/** Appends four bytes, with the highest first. */
const withCounter = (bytes, counter) => concat([bytes, [counter >>> 24, counter >>> 16, counter >>> 8, counter]]);
const digest = (hash, key, bytes) => new Hasher(hash, key).update(bytes).digest();

/** Joins the blocks 0, 1 and so on, until they have `length` bytes. */
function joinBlocks(length, createBlock) {
  const blocks = [];
  for (let total = 0; total < length; total += blocks.at(-1).length) blocks.push(createBlock(blocks.length));
  return concat(blocks).slice(0, length);
}

/** RFC 8018, section 5.2. */
export function pbkdf2(hash, password, salt, iterations, length) {
  if (!Number.isInteger(iterations) || iterations < 1 || !Number.isInteger(length) || length < 0)
    throw new RangeError("PBKDF2 needs at least one iteration, and a length in whole bytes");

  return joinBlocks(length, (index) => {
    const last = digest(hash, password, withCounter(salt, index + 1)).slice();
    // The loop runs thousands of times, so it combines four bytes in each step.
    const words = new Int32Array(last.buffer);
    const sum = words.slice();
    for (let round = 1; round < iterations; round++) {
      last.set(host.digest(hash, password, last));
      for (let at = sum.length - 1; at >= 0; at--) sum[at] ^= words[at];
    }
    return new Uint8Array(sum.buffer);
  });
}

/** RSA with the padding OAEP: RFC 8017, section 7.1.1. It uses only the public key, so its duration reveals no key. */
export function encryptOaep(key, hash, label, data) {
  const { n, e } = numbersOf(key);
  const labelHash = digest(hash, null, label);
  const zeroCount = n.length - data.length - 2 * labelHash.length - 2;
  if (zeroCount < 0) throw new RangeError("the data is too long for this key");

  function mask(bytes, seed) {
    const stream = joinBlocks(bytes.length, (index) => digest(hash, null, withCounter(seed, index)));
    return bytes.map((byte, at) => byte ^ stream[at]);
  }
  const seed = fillRandom(new Uint8Array(labelHash.length));
  const block = mask(concat([labelHash, new Uint8Array(zeroCount), [1], data]), seed);

  const [base, exponent, modulus] = [concat([mask(seed, block), block]), e, n].map((it) => BigInt(`0x${it.toHex()}`));
  let power = 1n;
  for (const bit of exponent.toString(2)) {
    power = (power * power) % modulus;
    if (bit === "1") power = (power * base) % modulus;
  }
  return Uint8Array.fromHex(power.toString(16).padStart(n.length * 2, "0"));
}
