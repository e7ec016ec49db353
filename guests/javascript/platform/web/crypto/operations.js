// Signatures, for both node:crypto and crypto.subtle.
import signatures from "pumphouse:native/signatures@1.0.0";

import { throwIfBuilding } from "../../../engine/snapshot.js";
import { MAX_NATIVE_BYTES, concat } from "../text.js";
import { readSequence, withoutLeadingZeros, writeNumbers } from "./der.js";
import { CURVES, privateBytes, publicBytes } from "./keys.js";

const MAX_KEY_BYTES = 8 * 1024;

/** Compares bytes in constant time, so that an attacker can't guess a signature byte by byte from the duration. */
export const areEqual = (a, b) =>
  a.length === b.length && a.reduce((difference, byte, at) => difference | (byte ^ b[at]), 0) === 0;

/**
 * Throws if an input has more than `max` bytes. The handler can catch this error. If the host got such an input, it
 * would end the instance instead.
 */
export function checkSizes(max, ...inputs) {
  throwIfBuilding();
  if (inputs.some((bytes) => bytes.length > max))
    throw new RangeError(`this input to a cryptographic function may have at most ${max / 1024} KiB`);
}

/**
 * Returns the host's name for the algorithm, such as "rs256": "es" is ECDSA, "ps" is RSA with the padding PSS, and "rs"
 * is plain RSA.
 */
function algorithmFor(key, { hash, isPss }) {
  const bits = key.asymmetricKeyDetails.modulusLength;
  const isSupported = key.curve
    ? hash === CURVES[key.curve].hash
    : /^sha\d{3}$/.test(hash) && bits >= 2048 && bits <= 8192;
  if (!isSupported)
    throw new DOMException(
      `${hash} with ${key.curve ?? `an RSA key of ${bits} bits`} isn't supported`,
      "NotSupportedError",
    );
  return (key.curve ? "es" : isPss ? "ps" : "rs") + hash.slice(3);
}

/** `options` has `hash`, `isPss` for RSA, and `isDer` for the format of a signature on a curve. */
export function sign(key, options, data) {
  const keys = [privateBytes(key), publicBytes(key)];
  checkSizes(MAX_KEY_BYTES, ...keys);
  checkSizes(MAX_NATIVE_BYTES, data);

  const signature = signatures.sign(algorithmFor(key, options), ...keys, data);
  // A signature on a curve is two numbers of the same length. The host returns them joined, so we split them for DER.
  const half = signature.length / 2;
  return key.curve && options.isDer ? writeNumbers([signature.subarray(0, half), signature.subarray(half)]) : signature;
}

export function verify(key, options, data, signature) {
  const [algorithm, publicKey] = [algorithmFor(key, options), publicBytes(key)];
  checkSizes(MAX_KEY_BYTES, publicKey);
  checkSizes(MAX_NATIVE_BYTES, data, signature);

  const plain = key.curve && options.isDer ? fromDerSignature(signature, CURVES[key.curve].size) : signature;
  return plain !== undefined && signatures.verify(algorithm, publicKey, data, plain);
}

/**
 * Converts a signature from DER to the host's form: its numbers joined, each padded to `size` bytes. Returns undefined
 * unless encoding them again gives the same bytes. Our DER reader is lenient, and would otherwise accept altered
 * signatures.
 */
function fromDerSignature(signature, size) {
  try {
    const numbers = readSequence(signature).map(({ content }) => withoutLeadingZeros(content));
    if (areEqual(writeNumbers(numbers), signature))
      return concat(numbers.flatMap((bytes) => [new Uint8Array(size - bytes.length), bytes]));
  } catch {
    // The signature is malformed, so we return undefined.
  }
}
