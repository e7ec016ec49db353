// Tries features that the runtime doesn't support. `useUnsupported` returns the names of those that didn't throw a
// clear error.
import assert from "node:assert/strict";
import { createCipheriv, createHash } from "node:crypto";
import https from "node:https";
import net from "node:net";
import tls from "node:tls";
import { brotliCompressSync } from "node:zlib";

import sockets, { loadOptional } from "imports-sockets";
import { loadColumns, loadParts, loadStage } from "optional-parts";

const uses = {
  calendar: () => new Date(0).toLocaleDateString("en-US", { calendar: "hebrew" }),
  dateRange: () => new Intl.DateTimeFormat().formatRange(0, 1),
  authority: () => https.request("https://example.com", { agent: new https.Agent({ ca: "…" }) }),
  identity: () => https.request("https://example.com", { checkServerIdentity: () => new Error("not pinned") }),
  insecure: () => https.request("https://example.com", { rejectUnauthorized: false }),
  host: () => fetch("https://example.com", { headers: { host: "example.org" } }),
  port: () => https.request("https://example.com:9200", { headers: { host: "example.com:443" } }),
  hash: () => createHash("sha3-256"),
  cipher: () => createCipheriv("aes-128-ofb", Buffer.alloc(16), Buffer.alloc(16)),
  streamedGet() {
    const request = https.request("https://example.com").on("error", () => {});
    request.flushHeaders();
    request.end("body");
  },
  unixSocket: () => net.connect("/run/redis.sock"),
  localAddress: () => net.connect({ port: 6379, localAddress: "10.0.0.1" }),
  "empty ca": () => tls.connect({ port: 6379, ca: [] }),
  pfx: () => tls.connect({ port: 6379, pfx: "…" }),
  pinning: () => new tls.TLSSocket().getPeerCertificate().fingerprint256,
  brotli: () => brotliCompressSync("a"),
  optional: loadOptional,
  ...sockets,
};

export function useUnsupported() {
  assert.deepEqual(loadParts(), Array(4).fill("MODULE_NOT_FOUND"));
  assert.deepEqual(["test", "test.js", "live"].map(loadStage), ["file", "file", "folder"]);
  assert.throws(() => loadStage("other"), { code: "MODULE_NOT_FOUND" });
  assert.equal(loadColumns(), "JavaScript");
  const throws = (use) =>
    Promise.try(use).then(
      () => false,
      (error) => /isn't supported|add its package/.test(error.message),
    );
  return Promise.all(Object.entries(uses).map(async ([name, use]) => ((await throws(use)) ? "" : `${name} `))).then(
    (names) => names.join(""),
  );
}
