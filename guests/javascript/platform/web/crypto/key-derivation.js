// PBKDF2, scrypt and HKDF. The host does each step. The loops run here in the sandbox, so that the handler's limits on
// time and memory apply to them.
import host from "pumphouse:native/key-derivation@1.0.0";

import { MAX_NATIVE_BYTES, concat } from "../text.js";
import { checkSizes } from "./operations.js";

/** The host's limits for one call. */
const MAX_ROUNDS = 255;
const MAX_INFO_BYTES = 1024;

const EMPTY = new Uint8Array();

function checkInteger(name, value, min, max = 2 ** 31 - 1) {
  if (Number.isInteger(value) && value >= min && value <= max) return;
  const error = new RangeError(`${name} must be an integer from ${min} to ${max}`);
  throw Object.assign(error, { code: "ERR_OUT_OF_RANGE" });
}

/** Appends the counter as a 32-bit big-endian number. */
export const withCounter = (bytes, counter) =>
  concat([bytes, [counter >>> 24, counter >>> 16, counter >>> 8, counter]]);

/** Calls `createBlock` with 0, 1 and so on, and returns the first `length` bytes of the joined results. */
export function joinBlocks(length, createBlock) {
  const blocks = [];
  for (let total = 0; total < length; total += blocks.at(-1).length) blocks.push(createBlock(blocks.length));
  return concat(blocks).slice(0, length);
}

/** RFC 8018, section 5.2. */
export function pbkdf2(hash, password, salt, iterations, length) {
  checkInteger("the number of iterations", iterations, 1);
  checkInteger("the key's length", length, 0);
  checkSizes(MAX_NATIVE_BYTES, password, withCounter(salt, 0));

  return joinBlocks(length, (index) => {
    let [input, sum] = [withCounter(salt, index + 1), EMPTY];
    for (let left = iterations; left > 0; left -= MAX_ROUNDS)
      [input, sum] = host.pbkdf2Rounds(hash, password, input, sum, Math.min(left, MAX_ROUNDS));
    return sum;
  });
}

/** RFC 7914. The options have Node's names and defaults. */
export function scrypt(password, salt, length, options = {}) {
  // Node treats 0 as a missing option.
  const cost = options.N || options.cost || 16384;
  const blockSize = 128 * (options.r || options.blockSize || 8);
  const blockCount = options.p || options.parallelization || 1;
  const maxMemory = options.maxmem || 32 * 1024 * 1024;

  [cost, blockSize / 128, blockCount].forEach((value) => checkInteger("an option of scrypt", value, 1));
  if (cost < 2 || (cost & (cost - 1)) !== 0 || blockSize * (cost + 2 + blockCount) > maxMemory) {
    const error = new RangeError("Invalid scrypt params: N must be a power of two, and 128 * N * r less than maxmem");
    throw Object.assign(error, { code: "ERR_CRYPTO_INVALID_SCRYPT_PARAMS" });
  }
  checkSizes(MAX_NATIVE_BYTES, { length: blockSize * blockCount });

  const blocks = pbkdf2("sha256", password, salt, 1, blockSize * blockCount);
  const table = new Uint8Array(cost * blockSize);
  for (let at = 0; at < blocks.length; at += blockSize) blocks.set(mix(blocks.subarray(at, at + blockSize), table), at);
  return pbkdf2("sha256", password, blocks, 1, length);
}

/** scrypt's ROMix: fills the table with blocks, and then mixes them in, in an order that the data decides. */
function mix(block, table) {
  const size = block.length;
  const cost = table.length / size;
  for (let row = 0; row < cost; row++) {
    table.set(block, row * size);
    block = host.scryptMix(block, EMPTY);
  }
  for (let round = 0; round < cost; round++) {
    const row = new DataView(block.buffer, block.byteOffset).getUint32(size - 64, true) % cost;
    block = host.scryptMix(block, table.subarray(row * size, (row + 1) * size));
  }
  return block;
}

export function hkdf(hash, secret, salt, info, length) {
  checkInteger("the key's length", length, 0, 0xffff);
  checkSizes(MAX_NATIVE_BYTES, secret, salt);
  checkSizes(MAX_INFO_BYTES, info);
  return host.hkdf(hash, secret, salt, info, length);
}
