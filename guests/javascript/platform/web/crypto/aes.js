// AES, for both node:crypto and crypto.subtle. The host encrypts. We split and pad the data, and check the tag.
import host from "pumphouse:native/aes@1.0.0";

import { MAX_NATIVE_BYTES, concat } from "../text.js";
import { areEqual, checkSizes } from "./operations.js";

export const BLOCK_BYTES = 16;

const EMPTY = new Uint8Array();

/** Encrypts or decrypts one sequence of bytes. `mode` is "cbc", "ctr" or "gcm". */
export class Aes {
  #state;
  /** The number of bytes that `update` has got. */
  #length = 0;
  /**
   * When decrypting with CBC, we hold back the latest block here. If no other block follows, it contains the padding.
   */
  #lastBlock = EMPTY;

  /** `associated` is data that GCM's tag covers, but that isn't encrypted. */
  constructor(mode, isEncrypting, key, iv, associated = EMPTY) {
    checkSizes(MAX_NATIVE_BYTES, key, iv, associated);
    this.#state = host.start(mode, isEncrypting, key, iv, associated);
    this.isEncrypting = isEncrypting;
    /** Whether the plain data is filled up to whole blocks, as PKCS #7 describes. */
    this.hasPadding = mode === "cbc";
  }

  /** Returns the next part of the output. */
  update(bytes) {
    const parts = [this.#lastBlock];
    for (let at = 0; at < bytes.length; at += MAX_NATIVE_BYTES) {
      const [state, converted] = host.update(this.#state, bytes.subarray(at, at + MAX_NATIVE_BYTES));
      this.#state = state;
      parts.push(converted);
    }
    this.#length += bytes.length;

    const output = concat(parts);
    const mayEndHere = this.hasPadding && !this.isEncrypting && this.#length % BLOCK_BYTES === 0;
    this.#lastBlock = mayEndHere ? output.slice(-BLOCK_BYTES) : EMPTY;
    return output.slice(0, output.length - this.#lastBlock.length);
  }

  /** Returns the rest of the output, and sets `tag`. When decrypting with GCM, it throws unless `expectedTag` fits. */
  finish(expectedTag) {
    let rest = this.#lastBlock;
    if (this.hasPadding && this.isEncrypting) {
      const count = BLOCK_BYTES - (this.#length % BLOCK_BYTES);
      rest = this.update(new Uint8Array(count).fill(count));
    }

    this.tag = host.finish(this.#state);
    if (this.isEncrypting) return rest;

    const isAuthentic = expectedTag?.length > 0 && areEqual(this.tag.subarray(0, expectedTag.length), expectedTag);
    if (this.tag.length > 0 && !isAuthentic) throw new Error("Unsupported state or unable to authenticate data");
    return this.hasPadding ? removePadding(rest) : rest;
  }
}

/**
 * Checks and removes the last block's padding. It looks at every byte, so that its duration doesn't reveal where the
 * padding is wrong.
 */
function removePadding(block) {
  const count = block.at(-1);
  const wrongBits = block.reduce((bits, byte, at) => bits | (at >= BLOCK_BYTES - count ? byte ^ count : 0), 0);
  if (count >= 1 && count <= BLOCK_BYTES && wrongBits === 0) return block.slice(0, -count);
  throw Object.assign(new Error("bad decrypt: the key is wrong, or the data was changed"), {
    code: "ERR_OSSL_BAD_DECRYPT",
  });
}
