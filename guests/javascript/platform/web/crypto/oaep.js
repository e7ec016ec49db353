// Encryption with RSA, which MySQL needs for a login without TLS. The host's library doesn't have it.
import { fillRandom } from "../random.js";
import { concat } from "../text.js";
import { Hasher } from "./hash.js";
import { joinBlocks, withCounter } from "./key-derivation.js";
import { numbersOf } from "./keys.js";

const digest = (hash, key, bytes) => new Hasher(hash, key).update(bytes).digest();

/**
 * Encrypts with RSA and the padding OAEP (RFC 8017, section 7.1.1). The code needn't run in constant time to protect
 * the key, because it uses only the public one.
 */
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
