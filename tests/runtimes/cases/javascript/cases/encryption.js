// AES in each mode, and derived keys. cryptography.js has the simplest uses.
import crypto from "node:crypto";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";

import { errorCodeOf, errorNameOf } from "./helpers.js";

const { subtle } = globalThis.crypto;
const KEY = Buffer.alloc(32, 1);
const IV = Buffer.alloc(16, 0xff);
const DATA = Buffer.from("The quick brown fox jumps over the lazy dog, twice");

const hex = (bytes) => Buffer.from(bytes).toString("hex");

/** Returns the output of each call, which also shows what the cipher holds back. */
function convertInParts(cipher, data) {
  const parts = [data.subarray(0, 5), data.subarray(5, 32), data.subarray(32, 32), data.subarray(32)];
  return [...parts.map((part) => cipher.update(part)), cipher.final()];
}

export function encryptsInPartsWithEachMode() {
  return ["aes-128-cbc", "aes-192-ctr", "aes256"].map((name) => {
    const settings = [name, KEY.subarray(0, name.match(/\d+/)[0] / 8), IV];
    const encrypted = convertInParts(crypto.createCipheriv(...settings), DATA);
    const decrypted = convertInParts(crypto.createDecipheriv(...settings), Buffer.concat(encrypted));
    return [encrypted.map(hex), decrypted.map(String)];
  });
}

export async function encryptsStream() {
  const parts = [Buffer.alloc(300_001, 7), DATA];
  const encrypted = await buffer(Readable.from(parts).pipe(crypto.createCipheriv("aes-256-cbc", KEY, IV)));
  const decrypted = await buffer(Readable.from([encrypted]).pipe(crypto.createDecipheriv("aes-256-cbc", KEY, IV)));
  return [crypto.hash("md5", encrypted), decrypted.equals(Buffer.concat(parts))];
}

export async function encryptsWithoutPadding() {
  const encrypt = (data) => convertInParts(crypto.createCipheriv("aes-256-cbc", KEY, IV).setAutoPadding(false), data);
  return [encrypt(DATA.subarray(0, 48)).map(hex), await errorNameOf(() => encrypt(DATA))];
}

export function rejectsWrongKeysAndData() {
  const decrypt = (data) => convertInParts(crypto.createDecipheriv("aes-256-cbc", KEY, IV), data);
  return Promise.all([
    errorCodeOf(() => decrypt(Buffer.alloc(32))),
    errorNameOf(() => decrypt(Buffer.alloc(33))),
    errorNameOf(() => decrypt(Buffer.alloc(0))),
    errorCodeOf(() => crypto.createCipheriv("aes-128-cbc", KEY, IV)),
    errorCodeOf(() => crypto.createCipheriv("aes-256-ctr", KEY, IV.subarray(4))),
  ]);
}

export async function checksShortTagAndAssociatedData() {
  const settings = ["aes-256-gcm", KEY, IV, { authTagLength: 12 }];
  const cipher = crypto.createCipheriv(...settings).setAAD(Buffer.from("order 7"));
  const encrypted = Buffer.concat(convertInParts(cipher, DATA));

  function decrypt(associated, tag) {
    const decipher = crypto.createDecipheriv(...settings).setAAD(Buffer.from(associated));
    return convertInParts(tag ? decipher.setAuthTag(tag) : decipher, encrypted).join("");
  }
  const tag = cipher.getAuthTag();
  const attempts = [["order 7", tag], ["order 8", tag], ["order 7", tag.subarray(0, 8)], ["order 7"]];
  return [hex(tag), await Promise.all(attempts.map((values) => errorNameOf(() => decrypt(...values))))];
}

export function encryptsWithWebCrypto() {
  const algorithms = [
    { name: "AES-CBC", iv: IV },
    { name: "AES-CTR", counter: Buffer.alloc(16, 1), length: 64 },
    { name: "AES-GCM", iv: IV, tagLength: 96 },
  ];
  const run = async (algorithm) => {
    const key = await subtle.importKey("raw", KEY, algorithm.name, false, ["encrypt", "decrypt"]);
    const encrypted = await subtle.encrypt(algorithm, key, DATA);
    const decrypt = async (data) => hex(await subtle.decrypt(algorithm, key, data));
    return [hex(encrypted), await decrypt(encrypted), await errorNameOf(() => decrypt(encrypted.slice(0, 5)))];
  };
  return Promise.all(algorithms.map(run));
}

export function derivesKeysWithWebCrypto() {
  const run = async (name) => {
    const secret = await subtle.importKey("raw", DATA, name, false, ["deriveKey"]);
    const algorithm = { name, hash: "SHA-512", salt: IV, info: IV, iterations: 2500 };
    const key = await subtle.deriveKey(algorithm, secret, { name: "AES-GCM", length: 256 }, true, ["encrypt"]);
    return hex(await subtle.exportKey("raw", key));
  };
  return Promise.all(["PBKDF2", "HKDF"].map(run));
}

/** The first vector of RFC 7914, one with several blocks, and one that needs too much memory. */
export async function derivesKeysWithScryptOptions() {
  return [
    hex(crypto.scryptSync("", "", 64, { N: 16, r: 1, p: 1 })),
    hex(crypto.scryptSync("password", "NaCl", 20, { cost: 32, blockSize: 3, parallelization: 2 })),
    await errorCodeOf(() => crypto.scryptSync("password", "NaCl", 20, { N: 2 ** 15 })),
  ];
}
