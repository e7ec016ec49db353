// crypto.subtle: hashes, HMAC, PBKDF2, signatures with RSA and ECDSA, and AES-GCM.
import { fillRandom } from "../random.js";
import { toBytes } from "../text.js";
import { Hasher, hashName } from "./hash.js";
import { createSecretKey, fromDer, fromJwk, fromPoint, numbersOf, publicBytes } from "./keys.js";
import * as operations from "./operations.js";
import { pbkdf2 } from "./passwords.js";

/** The supported algorithms, with the kind of key that each needs. */
const ALGORITHMS = {
  HMAC: "secret",
  PBKDF2: "secret",
  "AES-GCM": "secret",
  "RSASSA-PKCS1-v1_5": "rsa",
  "RSA-PSS": "rsa",
  ECDSA: "ec",
};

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

let keyOf;

export class CryptoKey {
  #key;

  constructor(key, algorithm, extractable, usages) {
    const name = findName(algorithm);
    const fits =
      (key.asymmetricKeyType ?? "secret") === ALGORITHMS[name] &&
      key.curve === (name === "ECDSA" ? algorithm.namedCurve : undefined);
    if (!fits || key.symmetricKeySize === 0) throw new DOMException(`the key isn't one for ${name}`, "DataError");

    this.#key = key;
    Object.assign(this, { type: key.type, extractable, usages: [...usages], algorithm: { name } });
    if (name === "PBKDF2") return;
    if (name !== "AES-GCM" && name !== "ECDSA")
      this.algorithm.hash = { name: hashOf(algorithm.hash).replace("sha", "SHA-") };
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
 * Returns the KeyObject inside a CryptoKey, if it allows this use. AES only encrypts and decrypts, and no other key
 * does.
 */
function checkedKey(key, algorithm, usage) {
  const { name } = key.algorithm;
  if (name !== findName(algorithm) || !key.usages.includes(usage) || (name === "AES-GCM") !== usage.endsWith("crypt")) {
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
  if ((algorithm.tagLength ?? 128) !== 128) unsupported("a tag of less than 128 bits");
  try {
    return toBuffer(
      operations[usage](
        secret,
        toBytes(algorithm.iv),
        toBytes(algorithm.additionalData ?? new Uint8Array()),
        toBytes(data),
      ),
    );
  } catch (error) {
    throw error.payload ? new DOMException(error.payload, "OperationError") : error;
  }
}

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
    // For HMAC, the default length is the size of the blocks that the hash works on.
    const bits = algorithm.length ?? (/384|512/.test(hashOf(algorithm.hash)) ? 1024 : 512);
    return new CryptoKey(createSecretKey(fillRandom(new Uint8Array(bits / 8))), algorithm, extractable, usages);
  },

  async deriveBits(algorithm, key, bits) {
    if (findName(algorithm) !== "PBKDF2") unsupported(`deriveBits() with ${nameOf(algorithm)}`);
    const password = numbersOf(checkedKey(key, algorithm, "deriveBits")).k;
    return toBuffer(pbkdf2(hashOf(algorithm.hash), password, toBytes(algorithm.salt), algorithm.iterations, bits / 8));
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

for (const name of ["deriveKey", "wrapKey", "unwrapKey"]) subtle[name] = async () => unsupported(`${name}()`);
