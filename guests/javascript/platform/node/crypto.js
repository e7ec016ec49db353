// node:crypto: hashes, random values, signatures and AES-GCM. It gives Node's form to the code in ../runtime/crypto/.
import { StringDecoder } from "string_decoder";

import { Hasher, hashName } from "../web/crypto/hash.js";
import { KeyObject, createPrivateKey, createPublicKey, createSecretKey } from "../web/crypto/keys.js";
import * as operations from "../web/crypto/operations.js";
import { TAG_BYTES } from "../web/crypto/operations.js";
import * as passwords from "../web/crypto/passwords.js";
import { fillRandom, random } from "../web/random.js";
import { concat, toBytes } from "../web/text.js";
import { asBuffer } from "./buffer.js";
import Stream from "./stream.js";
import { refuse, unsupportedError } from "./unsupported.js";

export { getRandomValues, randomUUID } from "../web/random.js";
export { subtle } from "../web/crypto/subtle.js";
export { KeyObject, createPrivateKey, createPublicKey, createSecretKey };

export const webcrypto = globalThis.crypto;
export const constants = {
  RSA_PKCS1_PADDING: 1,
  RSA_PKCS1_OAEP_PADDING: 4,
  RSA_PKCS1_PSS_PADDING: 6,
  RSA_PSS_SALTLEN_DIGEST: -1,
};
export const getHashes = () => ["md5", "sha1", "sha256", "sha384", "sha512"];
export const getFips = () => 0;

const bytesOf = (data, encoding) => (typeof data === "string" ? Buffer.from(data, encoding) : toBytes(data));
const secretOf = (key) => (key instanceof KeyObject ? key.export() : bytesOf(key));
const output = (bytes, encoding) =>
  encoding && encoding !== "buffer" ? asBuffer(bytes).toString(encoding) : asBuffer(bytes);

class Hash {
  #hasher;
  /** The digest. We keep it, because a handler may call `digest` after the end of the stream has already done so. */
  #result;

  constructor(hasher) {
    this.#hasher = hasher;
  }

  copy() {
    return new Hash(this.#hasher.copy());
  }

  update(data, encoding) {
    if (this.#result) throw new Error("Digest already called");
    this.#hasher.update(typeof data === "string" ? Buffer.from(data, encoding) : toBytes(data).slice());
    return this;
  }

  digest(encoding) {
    return output((this.#result ??= this.#hasher.digest()), encoding);
  }
}

// In Node, a hash is also a stream. Few are used as one, and setting a stream up takes longer than hashing. So Hash
// inherits the methods, but the stream's constructor runs only when one of these is first called.
Object.setPrototypeOf(Hash.prototype, Stream.Transform.prototype);
for (const name of ["on", "once", "pipe", "write", "end", "setEncoding"]) {
  Hash.prototype[name] = function (...values) {
    if (!Object.hasOwn(this, "_transform")) {
      this._transform = (chunk, _, done) => {
        this.update(chunk);
        done();
      };
      Stream.Transform.call(this, { flush: (done) => done(null, this.digest()) });
    }
    return Stream.Transform.prototype[name].apply(this, values);
  };
}

export const createHash = (algorithm) => new Hash(new Hasher(hashName(algorithm), null));
export const createHmac = (algorithm, key) => new Hash(new Hasher(hashName(algorithm), new Uint8Array(secretOf(key))));
export const hash = (algorithm, data, encoding = "hex") => createHash(algorithm).update(data).digest(encoding);

/** Returns the value, or passes it to the callback if there is one. */
const returnOrCallBack = (value, done) => (typeof done === "function" ? process.nextTick(done, null, value) : value);

export const randomBytes = (size, done) => returnOrCallBack(fillRandom(Buffer.alloc(size)), done);

export function randomFillSync(target, offset = 0, size) {
  const unit = target.BYTES_PER_ELEMENT ?? 1;
  fillRandom(
    toBytes(target)
      .subarray(offset * unit)
      .subarray(0, size === undefined ? undefined : size * unit),
  );
  return target;
}

export function randomInt(...values) {
  const done = typeof values.at(-1) === "function" ? values.pop() : undefined;
  const [min, max] = values.length === 1 ? [0, values[0]] : values;
  if (!Number.isSafeInteger(min) || !Number.isSafeInteger(max) || max <= min || max - min >= 2 ** 48)
    throw new RangeError("invalid range for randomInt()");

  // `limit` is a multiple of the range. Numbers from there on would make small results more likely, so we draw again.
  const limit = 2 ** 53 - (2 ** 53 % (max - min));
  let drawn;
  do {
    drawn = random() * 2 ** 53;
  } while (drawn >= limit);
  return returnOrCallBack(min + (drawn % (max - min)), done);
}

export function timingSafeEqual(a, b) {
  if (a.byteLength !== b.byteLength) throw new RangeError("Input buffers must have the same byte length");
  return operations.areEqual(toBytes(a), toBytes(b));
}

export const pbkdf2Sync = (password, salt, iterations, length, algorithm) =>
  asBuffer(passwords.pbkdf2(hashName(algorithm), bytesOf(password), bytesOf(salt), iterations, length));

export const pbkdf2 = (password, salt, iterations, length, algorithm, done) =>
  process.nextTick(done, null, pbkdf2Sync(password, salt, iterations, length, algorithm));

export function publicEncrypt(key, data) {
  const { padding = constants.RSA_PKCS1_OAEP_PADDING, oaepHash = "sha1", oaepLabel = "" } = key;
  const publicKey = createPublicKey(key);
  if (padding !== constants.RSA_PKCS1_OAEP_PADDING || publicKey.asymmetricKeyType !== "rsa")
    throw unsupportedError("this key or padding", "use RSA with RSA_PKCS1_OAEP_PADDING");
  return asBuffer(passwords.encryptOaep(publicKey, hashName(oaepHash), bytesOf(oaepLabel), bytesOf(data)));
}

function signingOptions(algorithm, key) {
  const isPss = key.padding === constants.RSA_PKCS1_PSS_PADDING;
  if (isPss && key.saltLength !== constants.RSA_PSS_SALTLEN_DIGEST)
    throw new TypeError("PSS needs `saltLength: constants.RSA_PSS_SALTLEN_DIGEST`");
  return { hash: hashName(algorithm), isPss, isDer: key.dsaEncoding !== "ieee-p1363" };
}

export function sign(algorithm, data, key, done) {
  return returnOrCallBack(
    asBuffer(operations.sign(createPrivateKey(key), signingOptions(algorithm, key), bytesOf(data))),
    done,
  );
}

export function verify(algorithm, data, key, signature, done) {
  return returnOrCallBack(
    operations.verify(createPublicKey(key), signingOptions(algorithm, key), bytesOf(data), toBytes(signature)),
    done,
  );
}

export function createSign(algorithm) {
  const parts = [];
  const signer = {
    update: (data, encoding) => {
      parts.push(Buffer.from(bytesOf(data, encoding)));
      return signer;
    },
    write: (data, encoding) => Boolean(signer.update(data, encoding)),
    end: (data, encoding) => signer.update(data ?? "", encoding),
    sign: (key, encoding) => output(sign(algorithm, concat(parts), key), encoding),
    verify: (key, signature, encoding) => verify(algorithm, concat(parts), key, bytesOf(signature, encoding)),
  };
  return signer;
}

export { createSign as createVerify };

/** Returns a function that converts the parts of an output. A character may span two parts. */
function createOutput() {
  let decoder;
  return (bytes, encoding, isLast) => {
    if (!encoding || encoding === "buffer") return asBuffer(bytes);

    const isForUrls = encoding === "base64url";
    decoder ??= new StringDecoder(isForUrls ? "base64" : encoding);
    const text = decoder.write(asBuffer(bytes)) + (isLast ? decoder.end() : "");
    return isForUrls ? text.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "") : text;
  };
}

/**
 * Node's `update` returns its part of the output immediately, but the host only encrypts or decrypts complete data.
 *
 * GCM combines each byte with a byte that depends only on the key, the IV and the position, by XOR. So encrypting also
 * decrypts, and later input doesn't change earlier output. `update` therefore encrypts everything so far, in both
 * directions, and returns the new part. `final` computes or checks the tag, which proves that nothing was changed.
 */
function createCipher(isEncrypting, algorithm, key, iv, options) {
  const secret = secretOf(key);
  if (
    algorithm.toLowerCase() !== `aes-${secret.length * 8}-gcm` ||
    (options?.authTagLength ?? TAG_BYTES) !== TAG_BYTES
  ) {
    throw new TypeError(`${algorithm} with this key isn't supported; use aes-128-gcm or aes-256-gcm`);
  }

  const [parts, nextOutput] = [[], createOutput()];
  // Data that the tag covers, but that isn't encrypted. Node calls it AAD.
  let associated = new Uint8Array();
  let tag;
  const cipher = {
    setAAD: (data) => {
      associated = bytesOf(data);
      return cipher;
    },
    setAuthTag: (data, encoding) => {
      tag = bytesOf(data, encoding);
      return cipher;
    },
    getAuthTag: () => tag,
    update(data, encoding, outputEncoding) {
      const part = Buffer.from(bytesOf(data, encoding));
      const converted = operations.encrypt(secret, bytesOf(iv), new Uint8Array(), concat([...parts, part]));
      parts.push(part);
      return nextOutput(converted.slice(-TAG_BYTES - part.length, -TAG_BYTES), outputEncoding);
    },
    final(encoding) {
      if (!isEncrypting && tag?.length !== TAG_BYTES) throw new Error("call setAuthTag() with 16 bytes before final()");

      if (isEncrypting)
        tag = asBuffer(operations.encrypt(secret, bytesOf(iv), associated, concat(parts)).slice(-TAG_BYTES));
      else operations.decrypt(secret, bytesOf(iv), associated, concat([...parts, tag]));
      return nextOutput(new Uint8Array(), encoding, true);
    },
  };
  return cipher;
}

export const createCipheriv = (...values) => createCipher(true, ...values);
export const createDecipheriv = (...values) => createCipher(false, ...values);

// Libraries pass these to `promisify` while they load, which would throw if they were undefined.
const unsupported = refuse("this function of node:crypto", "use a package such as @noble/hashes or @noble/curves");
export {
  unsupported as generateKeyPair,
  unsupported as generateKeyPairSync,
  unsupported as diffieHellman,
  unsupported as hkdf,
};
export { unsupported as scrypt, unsupported as scryptSync };
