// crypto.subtle: hashes, HMAC, PBKDF2, HKDF, signatures with RSA and ECDSA, and AES.
import { fillRandom } from "../random.js";
import { concat, toBytes } from "../text.js";
import { Aes, BLOCK_BYTES } from "./aes.js";
import { Hasher, hashName } from "./hash.js";
import { hkdf, pbkdf2 } from "./key-derivation.js";
import { createSecretKey, fromDer, fromJwk, fromPoint, numbersOf, publicBytes } from "./keys.js";
import * as operations from "./operations.js";

/** The supported algorithms, with the kind of key that each needs. */
const ALGORITHMS = {
  HMAC: "secret",
  PBKDF2: "secret",
  HKDF: "secret",
  "AES-CBC": "secret",
  "AES-CTR": "secret",
  "AES-GCM": "secret",
  "RSASSA-PKCS1-v1_5": "rsa",
  "RSA-PSS": "rsa",
  ECDSA: "ec",
};

const AES_KEY_BYTES = [16, 24, 32];
const TAG_BITS = [32, 64, 96, 104, 112, 120, 128];

const isAes = (name) => name.startsWith("AES-");
const derivesKeys = (name) => name === "PBKDF2" || name === "HKDF";

function unsupported(what) {
  throw new DOMException(
    `${what} isn't supported; use a package such as @noble/hashes or @noble/curves`,
    "NotSupportedError",
  );
}

const nameOf = (algorithm) => String(algorithm?.name ?? algorithm);
const findName = (algorithm) =>
  Object.keys(ALGORITHMS).find((name) => name.toUpperCase() === nameOf(algorithm).toUpperCase()) ??
  unsupported(nameOf(algorithm));
const hashOf = (algorithm) => hashName(nameOf(algorithm));
const toBuffer = (bytes) => new Uint8Array(bytes).buffer;

/** `keyOf(cryptoKey)` returns the private `KeyObject` inside. The class's static block defines it. */
let keyOf;

export class CryptoKey {
  #key;

  constructor(key, algorithm, extractable, usages) {
    const name = findName(algorithm);
    const fits =
      (key.asymmetricKeyType ?? "secret") === ALGORITHMS[name] &&
      key.curve === (name === "ECDSA" ? algorithm.namedCurve : undefined);
    const hasValidSize = isAes(name) ? AES_KEY_BYTES.includes(key.symmetricKeySize) : key.symmetricKeySize !== 0;
    if (!fits || !hasValidSize) throw new DOMException(`the key isn't one for ${name}`, "DataError");

    this.#key = key;
    Object.assign(this, { type: key.type, extractable, usages: [...usages], algorithm: { name } });
    if (derivesKeys(name)) return;
    if (!isAes(name) && name !== "ECDSA") this.algorithm.hash = { name: hashOf(algorithm.hash).replace("sha", "SHA-") };
    if (key.type === "secret") this.algorithm.length = key.symmetricKeySize * 8;
    else if (key.curve) this.algorithm.namedCurve = key.curve;
    else Object.assign(this.algorithm, key.asymmetricKeyDetails, { publicExponent: numbersOf(key).e.slice() });
  }

  static {
    keyOf = (key) => key.#key;
  }

  get [Symbol.toStringTag]() {
    return "CryptoKey";
  }
}

/**
 * Returns the KeyObject inside a CryptoKey, or throws if the key doesn't allow this use. AES keys can only encrypt and
 * decrypt, and no other key can do either.
 */
function checkedKey(key, algorithm, usage) {
  const { name } = key.algorithm;
  if (name !== findName(algorithm) || !key.usages.includes(usage) || isAes(name) !== usage.endsWith("crypt")) {
    throw new DOMException(`the key can't ${usage} with ${nameOf(algorithm)}`, "InvalidAccessError");
  }
  return keyOf(key);
}

const hmac = (key, data) =>
  new Hasher(hashOf(key.algorithm.hash), numbersOf(keyOf(key)).k).update(toBytes(data)).digest();

function signingOptions(algorithm, key) {
  const [hash, isPss] = [hashOf(key.algorithm.hash ?? algorithm.hash), key.algorithm.name === "RSA-PSS"];
  if (isPss && algorithm.saltLength * 8 !== Number(hash.slice(3)))
    unsupported("a salt of another length than the hash");
  return { hash, isPss };
}

function crypt(usage, algorithm, key, data) {
  const secret = numbersOf(checkedKey(key, algorithm, usage)).k;
  const mode = key.algorithm.name.slice("AES-".length).toLowerCase();
  const [input, iv] = [toBytes(data), toBytes(mode === "ctr" ? algorithm.counter : algorithm.iv)];
  const associated = mode === "gcm" ? toBytes(algorithm.additionalData ?? new Uint8Array()) : undefined;
  if (mode === "ctr") checkCounter(iv, algorithm.length, input.length);

  try {
    // GCM's tag follows the encrypted data.
    const tagBytes = mode === "gcm" ? tagBytesOf(algorithm) : 0;
    const aes = new Aes(mode, usage === "encrypt", secret, iv, associated);
    if (usage === "encrypt") return toBuffer(concat([aes.update(input), aes.finish(), aes.tag.subarray(0, tagBytes)]));

    const end = input.length - tagBytes;
    if (end < 0) throw new Error("the data is shorter than its tag");
    return toBuffer(concat([aes.update(input.subarray(0, end)), aes.finish(input.subarray(end))]));
  } catch (error) {
    throw new DOMException(error.payload ?? error.message, "OperationError");
  }
}

function tagBytesOf({ tagLength = 128 }) {
  if (!TAG_BITS.includes(tagLength)) throw new Error(`tagLength must be one of ${TAG_BITS.join(", ")}`);
  return tagLength / 8;
}

/**
 * Refuses AES-CTR input that would overflow the counter's lowest `bits`. The standard lets only those bits change, but
 * the host counts with all 128. The two agree until such an overflow.
 */
function checkCounter(counter, bits, dataLength) {
  if (!(bits >= 1 && bits <= 128))
    throw new DOMException("the counter's length must be from 1 to 128", "OperationError");
  const first = BigInt.asUintN(bits, BigInt(`0x0${counter.toHex()}`));
  const blocks = BigInt(Math.ceil(dataLength / BLOCK_BYTES));
  if (bits < 128 && first + blocks > 1n << BigInt(bits)) unsupported("a counter that overflows");
}

function derive(usage, algorithm, key, bits) {
  const name = findName(algorithm);
  if (!derivesKeys(name)) unsupported(`${usage}() with ${name}`);
  const secret = numbersOf(checkedKey(key, algorithm, usage)).k;
  const [hash, salt] = [hashOf(algorithm.hash), toBytes(algorithm.salt)];
  return name === "HKDF"
    ? hkdf(hash, secret, salt, toBytes(algorithm.info), bits / 8)
    : pbkdf2(hash, secret, salt, algorithm.iterations, bits / 8);
}

/** Returns the length of a new key in bits. For HMAC, the default is the size of the blocks that the hash works on. */
const keyLengthOf = (algorithm) => algorithm.length ?? (/384|512/.test(hashOf(algorithm.hash)) ? 1024 : 512);

function readKey(format, data, algorithm) {
  if (format === "jwk") return fromJwk(data);
  if (format !== "raw") return fromDer(format, data);
  return findName(algorithm) === "ECDSA"
    ? fromPoint(toBytes(data).slice(), algorithm.namedCurve)
    : createSecretKey(data);
}

export const subtle = {
  digest: async (algorithm, data) => toBuffer(new Hasher(hashOf(algorithm), null).update(toBytes(data)).digest()),
  importKey: async (format, data, algorithm, extractable, usages) =>
    new CryptoKey(readKey(format, data, algorithm), algorithm, extractable, usages),
  encrypt: async (algorithm, key, data) => crypt("encrypt", algorithm, key, data),
  decrypt: async (algorithm, key, data) => crypt("decrypt", algorithm, key, data),

  async exportKey(format, key) {
    if (!key.extractable) throw new DOMException("the key isn't extractable", "InvalidAccessError");
    if (format === "jwk") return { ...keyOf(key).export({ format }), key_ops: key.usages, ext: true };
    if (format === "raw" && key.type === "public" && keyOf(key).curve) return toBuffer(publicBytes(keyOf(key)));
    return toBuffer(keyOf(key).export({ format: "der", type: format }));
  },

  async generateKey(algorithm, extractable, usages) {
    if (ALGORITHMS[findName(algorithm)] !== "secret") unsupported("generating a pair of keys");
    const bytes = fillRandom(new Uint8Array(keyLengthOf(algorithm) / 8));
    return new CryptoKey(createSecretKey(bytes), algorithm, extractable, usages);
  },

  async deriveBits(algorithm, key, bits) {
    if (bits == null) throw new DOMException("the length must be a number of bits", "OperationError");
    return toBuffer(derive("deriveBits", algorithm, key, bits));
  },

  async deriveKey(algorithm, key, derivedAlgorithm, extractable, usages) {
    const bytes = derive("deriveKey", algorithm, key, keyLengthOf(derivedAlgorithm));
    return new CryptoKey(createSecretKey(bytes), derivedAlgorithm, extractable, usages);
  },

  async sign(algorithm, key, data) {
    const inner = checkedKey(key, algorithm, "sign");
    return toBuffer(
      key.type === "secret" ? hmac(key, data) : operations.sign(inner, signingOptions(algorithm, key), toBytes(data)),
    );
  },

  async verify(algorithm, key, signature, data) {
    const inner = checkedKey(key, algorithm, "verify");
    if (key.type === "secret") return operations.areEqual(hmac(key, data), toBytes(signature));
    return operations.verify(inner, signingOptions(algorithm, key), toBytes(data), toBytes(signature));
  },
};

for (const name of ["wrapKey", "unwrapKey"]) subtle[name] = async () => unsupported(`${name}()`);
