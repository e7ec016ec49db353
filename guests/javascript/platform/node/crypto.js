// node:crypto: hashes, random values, keys, signatures and AES. It gives Node's form to the code in ../web/crypto/.
import { Hasher, hashName } from "../web/crypto/hash.js";
import * as derivation from "../web/crypto/key-derivation.js";
import { KeyObject, createPrivateKey, createPublicKey, createSecretKey } from "../web/crypto/keys.js";
import { encryptOaep } from "../web/crypto/oaep.js";
import * as operations from "../web/crypto/operations.js";
import { fillRandom, random } from "../web/random.js";
import { concat, toBytes } from "../web/text.js";
import { asBuffer } from "./buffer.js";
import { CIPHERS, Cipher } from "./cipher.js";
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
export const getCiphers = () => [...CIPHERS];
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
// inherits the stream's methods, but the stream's constructor runs only when one of the methods below is first called.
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
  asBuffer(derivation.pbkdf2(hashName(algorithm), bytesOf(password), bytesOf(salt), iterations, length));

export const scryptSync = (password, salt, length, options) =>
  asBuffer(derivation.scrypt(bytesOf(password), bytesOf(salt), length, options));

export const hkdfSync = (algorithm, key, salt, info, length) =>
  derivation.hkdf(hashName(algorithm), secretOf(key), bytesOf(salt), bytesOf(info), length).slice().buffer;

/** Returns a function that takes a callback after the other arguments. */
function withCallback(action) {
  return (...values) => process.nextTick(values.pop(), null, action(...values));
}

export const pbkdf2 = withCallback(pbkdf2Sync);
export const scrypt = withCallback(scryptSync);
export const hkdf = withCallback(hkdfSync);

export function publicEncrypt(key, data) {
  const { padding = constants.RSA_PKCS1_OAEP_PADDING, oaepHash = "sha1", oaepLabel = "" } = key;
  const publicKey = createPublicKey(key);
  if (padding !== constants.RSA_PKCS1_OAEP_PADDING || publicKey.asymmetricKeyType !== "rsa")
    throw unsupportedError("this key or padding", "use RSA with RSA_PKCS1_OAEP_PADDING");
  return asBuffer(encryptOaep(publicKey, hashName(oaepHash), bytesOf(oaepLabel), bytesOf(data)));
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

export const createCipheriv = (algorithm, key, iv, options) => new Cipher(true, algorithm, secretOf(key), iv, options);
export const createDecipheriv = (algorithm, key, iv, options) =>
  new Cipher(false, algorithm, secretOf(key), iv, options);

// These functions must exist although they only throw. Libraries pass them to `promisify` while they load, which fails
// for undefined.
const unsupported = refuse("this function of node:crypto", "use a package such as @noble/hashes or @noble/curves");
export { unsupported as generateKeyPair, unsupported as generateKeyPairSync, unsupported as diffieHellman };
