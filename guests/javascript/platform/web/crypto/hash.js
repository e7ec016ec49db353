// Computes hashes and HMACs of input of any length. The host does the work, but takes at most 256 KiB in each call.
import host from "pumphouse:native/hashes@1.0.0";

import { openResources } from "../../../engine/event-loop.js";
import { throwIfBuilding } from "../../../engine/snapshot.js";
import { MAX_NATIVE_BYTES, concat } from "../text.js";

const NAMES = ["md5", "sha1", "sha256", "sha384", "sha512"];

/** Returns the host's name for an algorithm such as "SHA-256" or "RSA-SHA256". */
export function hashName(algorithm) {
  const name = NAMES.includes(algorithm)
    ? algorithm
    : String(algorithm).toLowerCase().replace("rsa-", "").replace("-", "");
  if (!NAMES.includes(name))
    throw new DOMException(
      `the hash ${algorithm} isn't supported; use one of ${NAMES.join(", ")}`,
      "NotSupportedError",
    );
  return name;
}

/**
 * Buffers its input, so that short input needs only one call to the host, in `digest`. Longer input goes to a hasher in
 * the host, piece by piece.
 */
export class Hasher {
  #parts = [];
  #length = 0;
  /** The host's hasher. Undefined while the input is short, and null after `close`. */
  #handle;

  /** `name` is a result of `hashName`. If `key` isn't null, the hasher computes an HMAC. */
  constructor(name, key) {
    if (key?.length > MAX_NATIVE_BYTES) throw new RangeError("a key may have at most 256 KiB");
    this.name = name;
    this.key = key;
  }

  /** Adds input. We may keep the bytes without copying them, so the caller must not change them afterwards. */
  update(bytes) {
    this.#parts.push(bytes);
    if ((this.#length += bytes.length) > MAX_NATIVE_BYTES) this.#flush();
    return this;
  }

  copy() {
    const copy = new Hasher(this.name, this.key);
    copy.#parts = this.#parts.slice();
    copy.#length = this.#length;
    copy.#handle = this.#handle && this.#handle.copy();
    if (copy.#handle) openResources.add(copy);
    return copy;
  }

  digest() {
    throwIfBuilding();
    if (this.#handle === undefined) return host.digest(this.name, this.key, concat(this.#parts));

    this.#flush();
    const result = this.#handle.digest();
    this.close();
    return result;
  }

  close() {
    this.#handle[Symbol.dispose]();
    this.#handle = null;
    openResources.delete(this);
  }

  #flush() {
    throwIfBuilding();
    if (this.#handle === null)
      throw new Error("a hash of more than 256 KiB can't continue after its message has ended");
    this.#handle ??= host.Hasher.start(this.name, this.key);
    openResources.add(this);

    const bytes = concat(this.#parts.splice(0));
    this.#length = 0;
    for (let at = 0; at < bytes.length; at += MAX_NATIVE_BYTES)
      this.#handle.update(bytes.subarray(at, at + MAX_NATIVE_BYTES));
  }
}
