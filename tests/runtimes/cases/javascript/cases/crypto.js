// Uses node:crypto and crypto.subtle, and returns what they did. A test compares the component's result with Node's.
import crypto from "node:crypto";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";

import keys from "./keys.json" with { type: "json" };

const { subtle } = globalThis.crypto;
const attempt = (action) => new Promise((resolve) => resolve(action())).catch((error) => error.name);
const hex = (bytes) => Buffer.from(bytes).toString("hex");
const short = (data) => crypto.createHash("md5").update(data).digest("hex");
const [data, changed] = [Buffer.from("signed"), Buffer.from("Signed")];

async function hashes() {
  const large = crypto.createHash("sha256").update(Buffer.alloc(700_000, "abc"));
  const key = await subtle.importKey("raw", data, { name: "HMAC", hash: "SHA-512" }, false, ["sign", "verify"]);
  const signature = await subtle.sign("HMAC", key, data);
  return [
    ["md5", "sha1", "SHA256", "sha384", "sha512"].map((name) => crypto.createHash(name).update("é").update("ff", "hex").digest("base64url")),
    [large.copy().digest("hex"), large.update("more").digest("hex"), crypto.createHash("sha1").digest("hex")],
    crypto.createHmac("sha256", "key").update(Buffer.alloc(300_000)).digest("hex"),
    hex(await buffer(Readable.from(["a", "b"]).pipe(crypto.createHash("sha1")))),
    hex(await subtle.digest("SHA-256", data)),
    [hex(signature), await subtle.verify("HMAC", key, signature, data), await subtle.verify("HMAC", key, signature, changed)],
    await subtle.exportKey("raw", key).catch((error) => error.message.includes("extractable")),
    [crypto.timingSafeEqual(data, data), crypto.timingSafeEqual(data, changed), await attempt(() => crypto.timingSafeEqual(data, Buffer.of(1)))],
    [crypto.randomBytes(100_000).length, crypto.randomInt(5, 6)],
  ];
}

async function signatures({ der, signature }, type, algorithm) {
  const pem = crypto.createPrivateKey({ key: Buffer.from(der, "base64"), format: "der", type }).export({ format: "pem", type: "pkcs8" });
  const publicPem = crypto.createPublicKey(pem).export({ format: "pem", type: "spki" });
  const signing = await subtle.importKey("pkcs8", Buffer.from(pem.split("-----")[2], "base64"), algorithm, false, ["sign"]);
  const verifying = await subtle.importKey("jwk", crypto.createPublicKey(publicPem).export({ format: "jwk" }), algorithm, true, ["verify"]);

  const own = crypto.createSign("sha256").update(data).sign(pem, "base64");
  const plain = await subtle.sign(algorithm, signing, data);
  return [
    [short(pem), short(publicPem), own === signature],
    [signature, own].map((signed) => [data, changed].map((text) => crypto.verify("sha256", text, publicPem, Buffer.from(signed, "base64")))),
    [plain.byteLength, await subtle.verify(algorithm, verifying, plain, data), await subtle.verify(algorithm, verifying, plain, changed)],
  ];
}

async function encryption() {
  const [secret, iv] = [Buffer.alloc(32, 1), Buffer.alloc(12, 2)];
  const cipher = crypto.createCipheriv("aes-256-gcm", secret, iv).setAAD(changed);
  const sealed = Buffer.concat([cipher.update(data), cipher.final(), cipher.getAuthTag()]);
  const decipher = crypto.createDecipheriv("aes-256-gcm", secret, iv).setAAD(changed).setAuthTag(sealed.subarray(-16));

  const key = await subtle.importKey("raw", secret, "AES-GCM", false, ["decrypt"]);
  const open = (additionalData) => attempt(() => subtle.decrypt({ name: "AES-GCM", iv, additionalData }, key, sealed).then(hex));
  return [hex(sealed), decipher.update(sealed.subarray(0, -16), undefined, "utf8") + decipher.final("utf8"), await open(changed), await open(data)];
}

/** Each `update` returns its part, even if that ends inside a character. */
function encryptionInParts(encoding) {
  const settings = ["aes-128-gcm", Buffer.alloc(16, 1), Buffer.alloc(12, 2)];
  const cipher = crypto.createCipheriv(...settings);
  const parts = [...["a", "", "é".repeat(20)].map((text) => cipher.update(text, "utf8", encoding)), cipher.final(encoding)];

  const sealed = Buffer.from(parts.join(""), encoding);
  const decipher = crypto.createDecipheriv(...settings).setAuthTag(cipher.getAuthTag());
  const opened = [sealed.subarray(0, 2), sealed.subarray(2)].map((bytes) => decipher.update(bytes, undefined, "utf8"));
  return [parts, opened, decipher.final("utf8")];
}

async function passwords() {
  const key = await subtle.importKey("raw", data, "PBKDF2", false, ["deriveBits"]);
  const bits = await subtle.deriveBits({ name: "PBKDF2", hash: "SHA-256", salt: changed, iterations: 3 }, key, 256);
  return [hex(bits), hex(crypto.pbkdf2Sync("pässword", "salt", 5, 50, "sha1"))];
}

export async function useCrypto() {
  return JSON.stringify([
    await hashes(),
    await signatures(keys.rsa, "pkcs1", { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" }),
    await signatures(keys.rsa, "pkcs1", { name: "RSA-PSS", hash: "SHA-256", saltLength: 32 }),
    await signatures(keys.ec, "sec1", { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" }),
    await encryption(),
    await passwords(),
    ["hex", "base64", "base64url"].map(encryptionInParts),
  ]);
}
