// The result of `createCipheriv` and `createDecipheriv`.
import { StringDecoder } from "string_decoder";

import { Aes, BLOCK_BYTES } from "../web/crypto/aes.js";
import { concat, toBytes } from "../web/text.js";
import { asBuffer } from "./buffer.js";
import Stream from "./stream.js";
import { unsupportedError } from "./unsupported.js";

export const CIPHERS = [128, 192, 256].flatMap((bits) => ["cbc", "ctr", "gcm"].map((mode) => `aes-${bits}-${mode}`));

const TAG_LENGTHS = [4, 8, 12, 13, 14, 15, 16];

const bytesOf = (data, encoding) => (typeof data === "string" ? Buffer.from(data, encoding) : toBytes(data));
const invalid = (Kind, code, message) => Object.assign(new Kind(message), { code });
const invalidState = (operation) =>
  invalid(Error, "ERR_CRYPTO_INVALID_STATE", `Invalid state for operation ${operation}`);

/** Returns "cbc", "ctr" or "gcm", and throws unless the key and the IV fit. */
function checkedMode(algorithm, key, iv) {
  // "aes256" is a short name for "aes-256-cbc".
  const name = algorithm.toLowerCase().replace(/^aes-?(\d+)$/, "aes-$1-cbc");
  if (!CIPHERS.includes(name)) throw unsupportedError(`the cipher ${algorithm}`, "use AES with CBC, CTR or GCM");

  const [, bits, mode] = name.split("-");
  if (mode === "gcm" ? iv.length === 0 : iv.length !== BLOCK_BYTES)
    throw invalid(TypeError, "ERR_CRYPTO_INVALID_IV", "Invalid initialization vector");
  if (key.length * 8 !== Number(bits)) throw invalid(RangeError, "ERR_CRYPTO_INVALID_KEYLEN", "Invalid key length");
  return mode;
}

function checkTagLength(length, allowed = TAG_LENGTHS) {
  if (!allowed.includes(length))
    throw invalid(TypeError, "ERR_CRYPTO_INVALID_AUTH_TAG", `Invalid authentication tag length: ${length}`);
}

export class Cipher extends Stream.Transform {
  /** The arguments of `new Aes`. We keep them, because `setAAD` must create that object again. */
  #settings;
  #aes;
  #isGcm;
  #associated = [];
  /** The option `authTagLength`. */
  #tagLength;
  #expectedTag;
  #hasData = false;
  #isFinished = false;
  /**
   * Converts the output to text. It is kept between calls, because a character's bytes may span two parts of the
   * output.
   */
  #decoder;

  constructor(isEncrypting, algorithm, key, iv, options) {
    super(options);
    const [keyCopy, ivCopy] = [new Uint8Array(key), new Uint8Array(bytesOf(iv ?? ""))];
    const mode = checkedMode(algorithm, keyCopy, ivCopy);
    this.#settings = [mode, isEncrypting, keyCopy, ivCopy];
    this.#aes = new Aes(...this.#settings);
    this.#isGcm = mode === "gcm";
    this.#tagLength = options?.authTagLength;
    if (this.#isGcm && this.#tagLength !== undefined) checkTagLength(this.#tagLength);
  }

  setAutoPadding(isOn) {
    this.#aes.hasPadding = this.#settings[0] === "cbc" && Boolean(isOn);
    return this;
  }

  setAAD(data, options) {
    if (!this.#isGcm || this.#hasData || this.#isFinished) throw invalidState("setAAD");
    this.#associated.push(new Uint8Array(bytesOf(data, options?.encoding)));
    this.#aes = new Aes(...this.#settings, concat(this.#associated));
    return this;
  }

  setAuthTag(tag, encoding) {
    if (!this.#isGcm || this.#aes.isEncrypting || this.#isFinished) throw invalidState("setAuthTag");
    const bytes = new Uint8Array(bytesOf(tag, encoding));
    checkTagLength(bytes.length, this.#tagLength && [this.#tagLength]);
    this.#expectedTag = bytes;
    return this;
  }

  getAuthTag() {
    if (!this.#isGcm || !this.#aes.isEncrypting || !this.#isFinished) throw invalidState("getAuthTag");
    return asBuffer(this.#aes.tag.slice(0, this.#tagLength));
  }

  update(data, inputEncoding, outputEncoding) {
    if (this.#isFinished) throw invalidState("update");
    if (inputEncoding === "hex" && typeof data === "string" && data.length % 2 === 1)
      throw invalid(TypeError, "ERR_INVALID_ARG_VALUE", "text in hex must have an even length");
    this.#hasData = true;
    return this.#convert(this.#aes.update(bytesOf(data, inputEncoding)), outputEncoding);
  }

  final(encoding) {
    if (this.#isFinished) throw invalidState("final");
    this.#isFinished = true;
    return this.#convert(this.#aes.finish(this.#expectedTag), encoding);
  }

  _transform(chunk, encoding, done) {
    done(null, this.update(chunk, encoding));
  }

  _flush(done) {
    try {
      this.push(this.final());
    } catch (error) {
      return done(error);
    }
    done();
  }

  #convert(bytes, encoding) {
    const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    if (!encoding || encoding === "buffer") return buffer;

    const isForUrls = encoding === "base64url";
    const decoder = new StringDecoder(isForUrls ? "base64" : encoding);
    this.#decoder ??= decoder;
    if (this.#decoder.encoding !== decoder.encoding) throw new Error("Cannot change encoding");
    const text = this.#decoder.write(buffer) + (this.#isFinished ? this.#decoder.end() : "");
    return isForUrls ? text.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "") : text;
  }
}
