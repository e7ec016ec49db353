// Hashes, signatures and encryption, with node:crypto and with crypto.subtle.
import crypto from "node:crypto";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import util from "node:util";

import { errorNameOf, post } from "./helpers.js";
import keys from "./keys.json" with { type: "json" };

const { subtle } = globalThis.crypto;
const DATA = Buffer.from("signed");
const CHANGED = Buffer.from("Signed");
const SECRET = Buffer.alloc(32, 1);

const hex = (bytes) => Buffer.from(bytes).toString("hex");
const md5 = (data) => crypto.createHash("md5").update(data).digest("hex");
const readKey = ({ der }, type) => crypto.createPrivateKey({ key: Buffer.from(der, "base64"), format: "der", type });

export async function hashesData() {
  const hashParts = (name) => crypto.createHash(name).update("é").update("ff", "hex").digest("base64url");
  const large = crypto.createHash("sha256").update(Buffer.alloc(700_000, "abc"));
  return {
    algorithms: ["md5", "sha1", "SHA256", "sha384", "sha512"].map(hashParts),
    copied: large.copy().digest("hex"),
    continued: large.update("more").digest("hex"),
    empty: crypto.createHash("sha1").digest("hex"),
    streamed: hex(await buffer(Readable.from(["a", "b"]).pipe(crypto.createHash("sha1")))),
    subtle: hex(await subtle.digest("SHA-256", DATA)),
  };
}

export async function signsAndComparesHmac() {
  const key = await subtle.importKey("raw", DATA, { name: "HMAC", hash: "SHA-512" }, false, ["sign", "verify"]);
  const signature = await subtle.sign("HMAC", key, DATA);
  return {
    large: crypto.createHmac("sha256", "key").update(Buffer.alloc(300_000)).digest("hex"),
    signature: hex(signature),
    verified: [await subtle.verify("HMAC", key, signature, DATA), await subtle.verify("HMAC", key, signature, CHANGED)],
    refusesExport: await subtle.exportKey("raw", key).catch((error) => error.message.includes("extractable")),
    compared: [crypto.timingSafeEqual(DATA, DATA), crypto.timingSafeEqual(DATA, CHANGED)],
    otherLength: await errorNameOf(() => crypto.timingSafeEqual(DATA, Buffer.of(1))),
  };
}

export function generatesRandomValues() {
  const fractions = Array.from({ length: 300 }, Math.random).filter((number) => number >= 0 && number < 1);
  return {
    length: crypto.randomBytes(100_000).length,
    integer: crypto.randomInt(5, 6),
    isUuid: /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/.test(globalThis.crypto.randomUUID()),
    distinctFractions: new Set(fractions).size,
  };
}

async function signAndVerify(stored, type, algorithm) {
  const pem = readKey(stored, type).export({ format: "pem", type: "pkcs8" });
  const publicPem = crypto.createPublicKey(pem).export({ format: "pem", type: "spki" });
  const signature = crypto.createSign("sha256").update(DATA).sign(pem, "base64");
  const verify = (signed) =>
    [DATA, CHANGED].map((data) => crypto.verify("sha256", data, publicPem, Buffer.from(signed, "base64")));

  const pkcs8 = Buffer.from(pem.split("-----")[2], "base64");
  const jwk = crypto.createPublicKey(publicPem).export({ format: "jwk" });
  const signingKey = await subtle.importKey("pkcs8", pkcs8, algorithm, false, ["sign"]);
  const verifyingKey = await subtle.importKey("jwk", jwk, algorithm, true, ["verify"]);
  const subtleSignature = await subtle.sign(algorithm, signingKey, DATA);
  const verifyWithSubtle = (data) => subtle.verify(algorithm, verifyingKey, subtleSignature, data);

  return {
    exportedKeys: [md5(pem), md5(publicPem)],
    matchesStoredSignature: signature === stored.signature,
    verified: [verify(stored.signature), verify(signature)],
    subtleLength: subtleSignature.byteLength,
    subtleVerified: [await verifyWithSubtle(DATA), await verifyWithSubtle(CHANGED)],
  };
}

export async function signsWithRsa() {
  return [
    await signAndVerify(keys.rsa, "pkcs1", { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" }),
    await signAndVerify(keys.rsa, "pkcs1", { name: "RSA-PSS", hash: "SHA-256", saltLength: 32 }),
  ];
}

export const signsWithEcdsa = () =>
  signAndVerify(keys.ec, "sec1", { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" });

export function encryptsWithRsa() {
  const encrypted = crypto.publicEncrypt(readKey(keys.rsa, "pkcs1"), Buffer.from("password"));
  return post(`${process.env.SERVER_URL}/decrypt`, encrypted);
}

export async function encryptsWithGcm() {
  const iv = Buffer.alloc(12, 2);
  const cipher = crypto.createCipheriv("aes-256-gcm", SECRET, iv).setAAD(CHANGED);
  const sealed = Buffer.concat([cipher.update(DATA), cipher.final(), cipher.getAuthTag()]);
  const decipher = crypto.createDecipheriv("aes-256-gcm", SECRET, iv).setAAD(CHANGED).setAuthTag(sealed.subarray(-16));

  const key = await subtle.importKey("raw", SECRET, "AES-GCM", false, ["decrypt"]);
  const open = (additionalData) => subtle.decrypt({ name: "AES-GCM", iv, additionalData }, key, sealed).then(hex);
  return {
    sealed: hex(sealed),
    opened: decipher.update(sealed.subarray(0, -16), undefined, "utf8") + decipher.final("utf8"),
    openedWithSubtle: await open(CHANGED),
    wrongAdditionalData: await errorNameOf(() => open(DATA)),
  };
}

/** Each `update` returns its part, even if that ends inside a character. */
export function encryptsWithGcmInParts() {
  const settings = ["aes-128-gcm", Buffer.alloc(16, 1), Buffer.alloc(12, 2)];
  return ["hex", "base64", "base64url"].map((encoding) => {
    const cipher = crypto.createCipheriv(...settings);
    const parts = ["a", "", "é".repeat(20)].map((text) => cipher.update(text, "utf8", encoding));
    parts.push(cipher.final(encoding));

    const sealed = Buffer.from(parts.join(""), encoding);
    const decipher = crypto.createDecipheriv(...settings).setAuthTag(cipher.getAuthTag());
    const opened = [sealed.subarray(0, 2), sealed.subarray(2)].map((bytes) =>
      decipher.update(bytes, undefined, "utf8"),
    );
    return [parts, opened, decipher.final("utf8")];
  });
}

function sealWithGcm(iv, data) {
  const cipher = crypto.createCipheriv("aes-256-gcm", SECRET, iv);
  return Buffer.concat([cipher.update(data), cipher.final(), cipher.getAuthTag()]);
}

export const encryptsWithGcmAndOtherIvLengths = () =>
  [16, 8].map((length) => hex(sealWithGcm(Buffer.alloc(length, 2), DATA)));

export const encryptsLargeDocumentWithGcm = () => md5(sealWithGcm(Buffer.alloc(12, 2), Buffer.alloc(300_000)));

export function encryptsWithCbc() {
  const iv = Buffer.alloc(16, 2);
  const cipher = crypto.createCipheriv("aes-256-cbc", SECRET, iv);
  const encrypted = cipher.update("DE89 3704 0044 0532 0130 00", "utf8", "hex") + cipher.final("hex");
  const decipher = crypto.createDecipheriv("aes-256-cbc", SECRET, iv);
  return [encrypted, decipher.update(encrypted, "hex", "utf8") + decipher.final("utf8")];
}

export async function derivesKeyWithPbkdf2() {
  const key = await subtle.importKey("raw", DATA, "PBKDF2", false, ["deriveBits"]);
  const bits = await subtle.deriveBits({ name: "PBKDF2", hash: "SHA-256", salt: CHANGED, iterations: 3 }, key, 256);
  return [hex(bits), hex(crypto.pbkdf2Sync("pässword", "salt", 5, 50, "sha1"))];
}

export const hashesPasswordWithScrypt = async () =>
  hex(await util.promisify(crypto.scrypt)("pässword", "salt", 32, { N: 64 }));

export const derivesTenantKeyWithHkdf = () => hex(crypto.hkdfSync("sha256", SECRET, "salt", "tenant-7", 32));

export function verifiesWebhookSignature() {
  const sign = (body) => crypto.createHmac("sha256", "whsec_test").update(`1774744200.${body}`).digest();
  const header = `t=1774744200,v1=${sign('{"id":"evt_1"}').toString("hex")}`;
  const { v1 } = Object.fromEntries(header.split(",").map((part) => part.split("=")));
  return [v1, crypto.timingSafeEqual(Buffer.from(v1, "hex"), sign('{"id":"evt_1"}'))];
}

export function signsJsonWebToken() {
  const encode = (value) => Buffer.from(JSON.stringify(value)).toString("base64url");
  const content = `${encode({ alg: "HS256", typ: "JWT" })}.${encode({ sub: "zoë", exp: 1774744200 })}`;
  const signature = crypto.createHmac("sha256", crypto.createSecretKey(SECRET)).update(content).digest("base64url");
  return `${content}.${signature}`;
}

export const makesIdempotencyKey = () => crypto.hash("sha256", JSON.stringify({ order: 7, action: "charge" }));

export function choosesShard() {
  const customers = ["anna", "bo", "chidi"];
  return customers.map((customer) => crypto.createHash("sha1").update(customer).digest().readUInt32BE(0) % 16);
}

export function calculatesOneTimePassword() {
  const counter = Buffer.alloc(8);
  counter.writeBigUInt64BE(59_158_140n);
  const digest = crypto.createHmac("sha1", SECRET).update(counter).digest();
  const code = digest.readUInt32BE(digest.at(-1) & 0xf) & 0x7fffffff;
  return String(code % 1_000_000).padStart(6, "0");
}

export function signsWithEd25519() {
  const { privateKey, publicKey } = crypto.generateKeyPairSync("ed25519");
  const signature = crypto.sign(null, DATA, privateKey);
  return [signature.length, crypto.verify(null, DATA, publicKey, signature)];
}

export const hashesWithSha3 = () => crypto.createHash("sha3-256").update("invoice 7").digest("hex");
