// Signatures, for both node:crypto and crypto.subtle.
import signatures from "pumphouse:native/signatures@1.0.0";

import { throwIfBuilding } from "../../../engine/snapshot.js";
import { MAX_NATIVE_BYTES, concat } from "../text.js";
import { readSequence, withoutLeadingZeros, writeNumbers } from "./der.js";
import { CURVES, privateBytes, publicBytes } from "./keys.js";

const MAX_KEY_BYTES = 8 * 1024;

/** Takes the same time wherever the bytes differ, so that an attacker can't guess a signature byte by byte. */
export const areEqual = (a, b) =>
  a.length === b.length && a.reduce((difference, byte, at) => difference | (byte ^ b[at]), 0) === 0;

/** For larger input, the host would end the instance. This throws an error that the handler can catch. */
export function checkSizes(max, ...inputs) {
  throwIfBuilding();
  if (inputs.some((bytes) => bytes.length > max))
    throw new RangeError(`this input to a cryptographic function may have at most ${max / 1024} KiB`);
}

/** Returns the host's name, such as "rs256": "es" is ECDSA, "ps" is RSA with the padding PSS, and "rs" is plain RSA. */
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
  // A signature on a curve is two numbers of the same length. The host just joins them.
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
 * Returns a signature's numbers, each padded to `size` bytes. Returns undefined unless writing them again gives the
 * same bytes: our reader is lenient, and would let altered signatures pass.
 */
function fromDerSignature(signature, size) {
  try {
    const numbers = readSequence(signature).map(({ content }) => withoutLeadingZeros(content));
    if (areEqual(writeNumbers(numbers), signature))
      return concat(numbers.flatMap((bytes) => [new Uint8Array(size - bytes.length), bytes]));
  } catch {
    // It's malformed.
  }
}
