// Sends requests to server.js and returns what happened. A test compares the component's result with Node's.
import http from "node:http";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";

const attempt = (action) => new Promise((resolve) => resolve(action())).catch((error) => (typeof error.code === "string" ? error.code : error.name));
const at = (path) => process.env.SERVER_URL + path;
const echo = async (input, options) => (await fetch(input, options)).json();

async function bodies() {
  const form = new FormData();
  form.append("note", "a\nb");
  form.append("file", new Blob(["é"], { type: "text/csv" }), "a.csv");
  const multipart = await echo(at("/echo"), { method: "POST", body: form });

  const response = await fetch(at("/echo#top"));
  const copy = response.clone();
  let length = 0;
  for await (const chunk of (await fetch(at("/large"))).body) length += chunk.length;

  const chunks = [new Uint8Array(1_500_000).fill(1), new Uint8Array(100_000)];
  return [
    await echo(new Request(at("/echo"), { method: "put", body: "é" })),
    await echo(at("/echo"), { method: "POST", body: new URLSearchParams({ a: "b c~" }) }),
    await echo(at("/echo"), { method: "POST", body: chunks[0] }),
    await echo(at("/echo"), { method: "POST", body: ReadableStream.from(chunks), duplex: "half" }),
    multipart.body.replaceAll(multipart.type.split("=")[1], "").trim(),
    [response.url === at("/echo"), response.statusText, response.headers.getSetCookie(), await response.text(), await copy.text()],
    [response.bodyUsed, await attempt(() => response.text())],
    [length, (await (await fetch(at("/large"))).arrayBuffer()).byteLength],
    await (await fetch(at("/gzip"))).text(),
    await startOfLargeGzip(),
    await (await fetch(at("/gzip/empty"))).text(),
    // Node unpacks both layers, and we throw. Neither may return packed bytes.
    await (await fetch(at("/gzip/twice"))).text().catch(() => "unpacked"),
    (await fetch(at("/echo"), { method: "HEAD" })).body,
  ];
}

/** The whole body wouldn't fit into the memory. */
async function startOfLargeGzip() {
  let length = 0;
  for await (const chunk of (await fetch(at("/zeros"))).body) if ((length += chunk.length) > 3_000_000) return "streamed";
}

/** A response above 64 KiB continues as a stream, and a request above 64 KiB uses wasi:http. */
async function sizes() {
  const options = { method: "POST", headers: { "x-note": "content-encoding: é", connection: "keep-alive" } };
  const texts = [0, 65_535, 65_536, 65_537, 300_000].map((length) => "".padEnd(length, "abcdefg"));
  const results = [];
  for (const body of [...texts, "中".repeat(21_845), "中".repeat(21_846), "\ud800"]) {
    const response = await fetch(at("/mirror"), { ...options, body });
    results.push(response.headers.get("x-length"), response.headers.get("x-note"), (await response.text()) === body.toWellFormed());

    const message = await send("/mirror", options, (request) => request.end(Buffer.from(body)));
    results.push(message.headers["x-length"], message.headers["x-note"], (await text(message)) === body.toWellFormed());
  }
  return [results, (await (await fetch(at("/mirror"))).body.getReader().read()).done];
}

/** Timers share an alarm. One that an earlier timer has left must neither delay a timeout nor fire it early. */
async function timeouts() {
  const wait = (milliseconds) => attempt(() => fetch(at("/never"), { signal: AbortSignal.timeout(milliseconds) }));
  const results = [];
  for (const earlier of [3_600_000, 50]) {
    const timer = setTimeout(() => {}, earlier);
    await echo(at("/echo"));
    clearTimeout(timer);

    const start = performance.now();
    results.push(await wait(200), performance.now() - start > 100);
  }
  return results;
}

async function redirects() {
  const options = { method: "POST", body: "a", headers: { authorization: "secret" } };
  const redirect = (status, to = "/echo") => at(`/redirect?status=${status}&to=${to}`);
  return [
    await echo(redirect(302), options),
    await echo(redirect(307), options),
    await echo(redirect(307), { ...options, body: "a".repeat(300_000) }),
    await echo(redirect(307, `${process.env.OTHER_URL}/echo`), options),
    [(await fetch(redirect(301))).redirected, (await fetch(redirect(301), { redirect: "manual" })).status],
    await attempt(() => fetch(redirect(301), { redirect: "error" })),
    await attempt(() => fetch(at("/redirect?status=302"))),
  ];
}

async function interruptions() {
  const controller = new AbortController();
  const reader = (await fetch(at("/unfinished"), { signal: controller.signal })).body.getReader();
  const start = new TextDecoder().decode((await reader.read()).value);
  controller.abort();
  return [
    [start, await attempt(() => reader.read())],
    await attempt(() => fetch(at("/never"), { signal: AbortSignal.timeout(10) })),
    await attempt(async () => (await fetch(at("/broken"))).text()),
    await fetch(at("/echo"), { headers: { a: "b\nc" } }).catch((error) => error.name),
    await Promise.all([1, 2, 3].map(async () => (await fetch(at("/three"))).text())),
    // More requests than an instance has handles for, and nobody reads their bodies.
    (await Promise.all(Array.from({ length: 400 }, () => fetch(at("/echo"))))).filter((response) => response.ok).length,
  ];
}

function send(path, options, start = (request) => request.end()) {
  return new Promise((resolve, reject) => start(http.request(at(path), options, resolve).on("error", reject)));
}

async function listenAfterFinish() {
  const request = http.request(at("/echo"), { method: "POST" });
  await new Promise((resolve) => request.end("a", resolve));
  return new Promise((resolve) => request.on("response", resolve));
}

async function nodeClient() {
  const response = await send("/echo", { method: "POST", auth: "a:b" }, (request) => request.end("é"));
  const twoBytes = { method: "PUT", headers: { "content-length": 2 } };
  const { port } = new URL(at(""));
  const chunks = [Buffer.alloc(200_000, 1), Buffer.alloc(200_000, 2)];
  return [
    [response.statusCode, response.headers["set-cookie"], await text(response), response.complete],
    await text(await send("/echo", { method: "PUT" }, (request) => Readable.from(chunks).pipe(request))),
    await text(await send("/echo", { method: "PUT" }, (request) => (request.write("a"), request.end("b")))),
    await text(await send("/echo", twoBytes, (request) => request.write("ab", () => request.end()))),
    await text(await send("/echo", twoBytes, (request) => request.write("a", () => request.end("b")))),
    await text(await listenAfterFinish()),
    // The path must not become a part of the server's address.
    await send("", { port: port.slice(0, -1), path: `${port.at(-1)}/echo`, signal: AbortSignal.timeout(1000) }).then((it) => it.statusCode === 200, () => false),
    (await text(await send("/large", {}))).length,
    await text(await send("/echo", { headers: { host: "127.0.0.1" } })),
    await attempt(() => send("/never", { timeout: 10 }, (request) => request.on("timeout", () => request.destroy()).end())),
    await attempt(() => send("/never", { signal: AbortSignal.timeout(10) })),
    await attempt(async () => text(await send("/broken", {}))),
  ];
}

export const useHttp = async () => JSON.stringify([await bodies(), await sizes(), await timeouts(), await redirects(), await interruptions(), await nodeClient()]);
