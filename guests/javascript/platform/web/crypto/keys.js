// Reads and writes keys. Handlers have them in many formats, and the host takes only one for each algorithm.
//
//   JWK    JSON with the key's numbers. We use its names for them: `n`, `e`, `d` and so on
//   DER    binary (der.js), with one of these structures:
//     pkcs1  an RSA key
//     sec1   a private key on an elliptic curve (EC)
//     spki   the name of an algorithm, and a public key
//     pkcs8  the name of an algorithm, and a private key as pkcs1 or sec1
//   PEM    DER in Base64, after a line `-----BEGIN …` whose label names the structure
import { concat, toBytes } from "../text.js";
import {
  BITS,
  IDENTIFIER,
  INTEGER,
  OCTETS,
  SEQUENCE,
  readSequence,
  readValues,
  withoutLeadingZeros,
  write,
  writeNumbers,
} from "./der.js";

/** The first byte of an uncompressed curve point. The coordinates `x` and `y` follow it. */
const UNCOMPRESSED = 4;
/**
 * DER tags. `CURVE_FIELD` and `PUBLIC_KEY_FIELD` mark the optional fields of a sec1 key. `VERSION_FIELD` marks the
 * optional first field of a certificate.
 */
const [CURVE_FIELD, PUBLIC_KEY_FIELD, VERSION_FIELD] = [0xa0, 0xa1, 0xa0];
const DER_NULL = [5, 0];

/** The identifiers by which DER names the algorithms, in hexadecimal. */
const [RSA, EC] = ["2a864886f70d010101", "2a8648ce3d0201"];
/** The numbers of an RSA key, in the order of pkcs1. A public key has only the first two. */
const RSA_NUMBERS = ["n", "e", "d", "p", "q", "dp", "dq", "qi"];
/**
 * The supported curves. `size` is the length of a coordinate in bytes. `hash` is the only hash with which the host
 * signs on that curve.
 */
export const CURVES = {
  __proto__: null,
  "P-256": { identifier: "2a8648ce3d030107", name: "prime256v1", size: 32, hash: "sha256" },
  "P-384": { identifier: "2b81040022", name: "secp384r1", size: 48, hash: "sha384" },
};

function unsupported(what = "this kind of key") {
  throw new DOMException(
    `${what} isn't supported; use an unencrypted key for RSA, P-256 or P-384`,
    "NotSupportedError",
  );
}

const mapValues = (object, change) =>
  Object.fromEntries(Object.entries(object).map(([name, value]) => [name, change(value)]));

/**
 * `numbersOf(key)` returns a `KeyObject`'s private `#numbers`. It isn't a method, because handlers could call that. The
 * class's static block defines it.
 */
export let numbersOf;

export class KeyObject {
  #numbers;

  /**
   * `numbers` has `k` for a symmetric key, `n` and so on for RSA, and `x`, `y` and (if private) `d` for a key on a
   * curve.
   */
  constructor(numbers, curve) {
    this.#numbers = numbers;
    this.curve = curve;
    this.type = numbers.k ? "secret" : numbers.d ? "private" : "public";
    if (numbers.k) {
      this.symmetricKeySize = numbers.k.length;
      return;
    }

    this.asymmetricKeyType = curve ? "ec" : "rsa";
    // The length of `n` in bits, without leading zeros. `clz32` pads the first byte to 32 bits, which adds 24 zeros.
    this.asymmetricKeyDetails = curve
      ? { namedCurve: CURVES[curve].name }
      : { modulusLength: numbers.n.length * 8 - (Math.clz32(numbers.n[0]) - 24) };
  }

  static {
    numbersOf = (key) => key.#numbers;
  }

  export({ format, type } = {}) {
    if (format === "jwk") {
      const kind = this.curve ? { kty: "EC", crv: this.curve } : { kty: this.type === "secret" ? "oct" : "RSA" };
      return { ...kind, ...mapValues(this.#numbers, (bytes) => Buffer.from(bytes).toString("base64url")) };
    }
    if (this.type === "secret") return Buffer.from(this.#numbers.k);

    const label =
      { "public spki": "PUBLIC KEY", "private pkcs8": "PRIVATE KEY" }[`${this.type} ${type}`] ??
      unsupported(`exporting ${type}`);
    const der = Buffer.from(this.type === "public" ? writeSpki(this) : writePkcs8(this));
    return format === "der"
      ? der
      : `-----BEGIN ${label}-----\n${der.toString("base64").replace(/.{1,64}/g, "$&\n")}-----END ${label}-----\n`;
  }

  get [Symbol.toStringTag]() {
    return "KeyObject";
  }
}

/** Returns the public key as the host takes it: pkcs1 for RSA, or the uncompressed point for a curve. */
export function publicBytes(key) {
  const { n, e, x, y } = numbersOf(key);
  return key.curve ? concat([[UNCOMPRESSED], x, y]) : writeNumbers([n, e]);
}

/** Returns the private key as the host takes it: pkcs1 for RSA, or the number `d` for a curve. */
export function privateBytes(key) {
  const numbers = numbersOf(key);
  // The first number is the version of pkcs1, 0.
  return key.curve ? numbers.d : writeNumbers([new Uint8Array(1), ...RSA_NUMBERS.map((name) => numbers[name])]);
}

function writeAlgorithm({ curve }) {
  const identifier = (hex) => write(IDENTIFIER, Uint8Array.fromHex(hex));
  return curve
    ? write(SEQUENCE, identifier(EC), identifier(CURVES[curve].identifier))
    : write(SEQUENCE, identifier(RSA), DER_NULL);
}

const writeSpki = (key) => write(SEQUENCE, writeAlgorithm(key), write(BITS, [0], publicBytes(key)));

function writePkcs8(key) {
  // Each structure starts with its version: 1 for sec1, and 0 for pkcs8.
  const inner = key.curve
    ? write(
        SEQUENCE,
        write(INTEGER, [1]),
        write(OCTETS, privateBytes(key)),
        write(PUBLIC_KEY_FIELD, write(BITS, [0], publicBytes(key))),
      )
    : privateBytes(key);
  return write(SEQUENCE, write(INTEGER, [0]), writeAlgorithm(key), write(OCTETS, inner));
}

const findCurve = (identifier) =>
  Object.keys(CURVES).find((name) => CURVES[name].identifier === identifier?.content.toHex()) ?? unsupported();

/** Returns the curve, or undefined for RSA. */
function readAlgorithm({ content }) {
  const [kind, curve] = readValues(content);
  return kind.content.toHex() === RSA ? undefined : kind.content.toHex() === EC ? findCurve(curve) : unsupported();
}

/** Creates a key on a curve from its public point. For a private key, `secret` is `{ d }`, the private number. */
export function fromPoint(point, curve, secret) {
  const { size } = CURVES[curve] ?? unsupported();
  if (point?.[0] !== UNCOMPRESSED || point.length !== 1 + 2 * size)
    unsupported("a key without an uncompressed public point");
  return new KeyObject({ x: point.subarray(1, 1 + size), y: point.subarray(1 + size), ...secret }, curve);
}

function readPkcs1(bytes) {
  const values = readSequence(bytes);
  // A public key has two numbers. A private key has a version, and then all eight.
  const numbers = values.length === 2 ? values : values.length === 9 ? values.slice(1) : unsupported();
  return new KeyObject(
    Object.fromEntries(numbers.map(({ content }, at) => [RSA_NUMBERS[at], withoutLeadingZeros(content)])),
  );
}

function readSec1(bytes, curve) {
  const [, secret, ...optional] = readSequence(bytes);
  const find = (tag) => optional.filter((value) => value.tag === tag).flatMap(({ content }) => readValues(content))[0];
  return fromPoint(find(PUBLIC_KEY_FIELD)?.content.subarray(1), curve ?? findCurve(find(CURVE_FIELD)), {
    d: secret.content,
  });
}

function readPublic([algorithm, { content }]) {
  const curve = readAlgorithm(algorithm);
  return curve ? fromPoint(content.subarray(1), curve) : readPkcs1(content.subarray(1));
}

const READERS = {
  pkcs1: readPkcs1,
  sec1: readSec1,
  spki: (bytes) => readPublic(readSequence(bytes)),
  pkcs8(bytes) {
    const [, algorithm, { content }] = readSequence(bytes);
    const curve = readAlgorithm(algorithm);
    return curve ? readSec1(content, curve) : readPkcs1(content);
  },
  certificate(bytes) {
    // The version is optional. The key follows the serial number, algorithm, issuer, validity and subject.
    const fields = readValues(readSequence(bytes)[0].content).filter(({ tag }) => tag !== VERSION_FIELD);
    return readPublic(readValues(fields[5].content));
  },
};

const LABELS = {
  "RSA PRIVATE KEY": "pkcs1",
  "RSA PUBLIC KEY": "pkcs1",
  "EC PRIVATE KEY": "sec1",
  "PRIVATE KEY": "pkcs8",
  "PUBLIC KEY": "spki",
  CERTIFICATE: "certificate",
};

export function fromJwk(jwk) {
  const names = { oct: ["k"], RSA: RSA_NUMBERS, EC: ["x", "y", "d"] }[jwk.kty] ?? unsupported();
  if (jwk.kty === "EC" && !CURVES[jwk.crv]) unsupported();

  const numbers = Object.fromEntries(
    names
      .filter((name) => jwk[name] !== undefined)
      .map((name) => [name, new Uint8Array(Buffer.from(jwk[name], "base64url"))]),
  );
  return new KeyObject(
    jwk.kty === "RSA" ? mapValues(numbers, withoutLeadingZeros) : numbers,
    jwk.kty === "EC" ? jwk.crv : undefined,
  );
}

export const fromDer = (type, bytes) => (READERS[type] ?? unsupported())(toBytes(bytes).slice());

function readKey(source) {
  const { key, format, type } = source.key === undefined ? { key: source } : source;
  if (key instanceof KeyObject) return key;
  if (format === "jwk") return fromJwk(key);
  if (format === "der") return fromDer(type, key);

  const [, label, base64] =
    /-----BEGIN ([A-Z ]*(?:KEY|CERTIFICATE))-----([^-]+)-----END/.exec(Buffer.from(key).toString()) ??
    unsupported("a key that isn't PEM");
  return fromDer(LABELS[label], Buffer.from(base64, "base64"));
}

export function createPrivateKey(source) {
  const key = readKey(source);
  if (key.type !== "private") throw new TypeError("expected a private key");
  return key;
}

export function createPublicKey(source) {
  const key = readKey(source);
  if (key.type === "secret") throw new TypeError("expected a public key");

  const { n, e, x, y } = numbersOf(key);
  return new KeyObject(key.curve ? { x, y } : { n, e }, key.curve);
}

export const createSecretKey = (key, encoding) =>
  new KeyObject({ k: typeof key === "string" ? Buffer.from(key, encoding) : toBytes(key).slice() });
