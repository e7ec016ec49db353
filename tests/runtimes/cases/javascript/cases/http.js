// Requests to server.js, with `fetch` and with node:http.
import http from "node:http";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";

import { errorCodeOf, errorNameOf } from "./helpers.js";

const at = (path) => process.env.SERVER_URL + path;
const echo = async (input, options) => (await fetch(input, options)).json();
const fetchText = async (path) => (await fetch(at(path))).text();
const redirect = (status, to = "/echo") => at(`/redirect?status=${status}&to=${to}`);

function send(path, options, start = (request) => request.end()) {
  return new Promise((resolve, reject) => start(http.request(at(path), options, resolve).on("error", reject)));
}

export async function sendsEachKindOfBody() {
  const chunks = [new Uint8Array(1_500_000).fill(1), new Uint8Array(100_000)];
  const form = new FormData();
  form.append("note", "a\nb");
  form.append("file", new Blob(["é"], { type: "text/csv" }), "a.csv");
  const multipart = await echo(at("/echo"), { method: "POST", body: form });
  const boundary = multipart.type.split("=")[1];

  return {
    request: await echo(new Request(at("/echo"), { method: "put", body: "é" })),
    parameters: await echo(at("/echo"), { method: "POST", body: new URLSearchParams({ a: "b c~" }) }),
    bytes: await echo(at("/echo"), { method: "POST", body: chunks[0] }),
    stream: await echo(at("/echo"), { method: "POST", body: ReadableStream.from(chunks), duplex: "half" }),
    form: multipart.body.replaceAll(boundary, "").trim(),
  };
}

export async function readsAndClonesResponse() {
  const response = await fetch(at("/echo#top"));
  const copy = response.clone();
  return {
    dropsFragment: response.url === at("/echo"),
    statusText: response.statusText,
    cookies: response.headers.getSetCookie(),
    bodies: [await response.text(), await copy.text()],
    bodyUsed: response.bodyUsed,
    secondRead: await errorCodeOf(() => response.text()),
  };
}

export async function readsLargeAndEmptyBodies() {
  let streamed = 0;
  for await (const chunk of (await fetch(at("/large"))).body) streamed += chunk.length;

  return {
    streamed,
    buffered: (await (await fetch(at("/large"))).arrayBuffer()).byteLength,
    head: (await fetch(at("/echo"), { method: "HEAD" })).body,
    emptyIsDone: (await (await fetch(at("/mirror"))).body.getReader().read()).done,
  };
}

/** The whole body wouldn't fit into the memory. */
async function readStartOfLargeGzip() {
  let length = 0;
  for await (const chunk of (await fetch(at("/zeros"))).body) {
    length += chunk.length;
    if (length > 3_000_000) return "streamed";
  }
}

export async function unpacksGzipResponses() {
  return {
    small: await fetchText("/gzip"),
    large: await readStartOfLargeGzip(),
    empty: await fetchText("/gzip/empty"),
  };
}

export const unpacksTwoLayersOfGzip = () => fetchText("/gzip/twice");

/** A response above 64 KiB continues as a stream, and a request above 64 KiB uses wasi:http. */
export async function mirrorsBodiesAround64KiB() {
  const options = { method: "POST", headers: { "x-note": "content-encoding: é", connection: "keep-alive" } };
  const texts = [0, 65_535, 65_536, 65_537, 300_000].map((length) => "".padEnd(length, "abcdefg"));
  const results = [];
  for (const body of [...texts, "中".repeat(21_845), "中".repeat(21_846), "\ud800"]) {
    const expected = body.toWellFormed();

    const response = await fetch(at("/mirror"), { ...options, body });
    results.push(
      response.headers.get("x-length"),
      response.headers.get("x-note"),
      (await response.text()) === expected,
    );

    const message = await send("/mirror", options, (request) => request.end(Buffer.from(body)));
    results.push(message.headers["x-length"], message.headers["x-note"], (await text(message)) === expected);
  }
  return results;
}

/** Timers share an alarm. An alarm left by a cleared timer must neither delay a timeout nor fire it early. */
export async function timesOutAfterClearedTimer() {
  const results = [];
  for (const earlier of [3_600_000, 50]) {
    const timer = setTimeout(() => {}, earlier);
    await echo(at("/echo"));
    clearTimeout(timer);

    const start = performance.now();
    results.push(await errorCodeOf(() => fetch(at("/never"), { signal: AbortSignal.timeout(200) })));
    results.push(performance.now() - start > 100);
  }
  return results;
}

export async function followsRedirects() {
  const options = { method: "POST", body: "a", headers: { authorization: "secret" } };
  return {
    found: await echo(redirect(302), options),
    temporary: await echo(redirect(307), options),
    largeBody: await echo(redirect(307), { ...options, body: "a".repeat(300_000) }),
    otherOrigin: await echo(redirect(307, `${process.env.OTHER_URL}/echo`), options),
    redirected: (await fetch(redirect(301))).redirected,
    manual: (await fetch(redirect(301), { redirect: "manual" })).status,
    forbidden: await errorCodeOf(() => fetch(redirect(301), { redirect: "error" })),
    endless: await errorCodeOf(() => fetch(at("/redirect?status=302"))),
  };
}

export async function reportsFailedRequests() {
  const controller = new AbortController();
  const reader = (await fetch(at("/unfinished"), { signal: controller.signal })).body.getReader();
  const start = new TextDecoder().decode((await reader.read()).value);
  controller.abort();

  return {
    start,
    aborted: await errorCodeOf(() => reader.read()),
    timedOut: await errorCodeOf(() => fetch(at("/never"), { signal: AbortSignal.timeout(10) })),
    brokenBody: await errorCodeOf(() => fetchText("/broken")),
    invalidHeader: await errorNameOf(() => fetch(at("/echo"), { headers: { a: "b\nc" } })),
  };
}

export const sendsRequestsConcurrently = () => Promise.all([1, 2, 3].map(() => fetchText("/three")));

/** An instance has fewer handles than this case has requests. */
export async function leavesManyBodiesUnread() {
  const responses = await Promise.all(Array.from({ length: 400 }, () => fetch(at("/echo"))));
  return responses.filter((response) => response.ok).length;
}

async function listenAfterFinish() {
  const request = http.request(at("/echo"), { method: "POST" });
  await new Promise((resolve) => request.end("a", resolve));
  return new Promise((resolve) => request.on("response", resolve));
}

export async function nodeClientReadsResponses() {
  const response = await send("/echo", { method: "POST", auth: "a:b" }, (request) => request.end("é"));
  return {
    status: response.statusCode,
    cookies: response.headers["set-cookie"],
    body: await text(response),
    complete: response.complete,
    lateListener: await text(await listenAfterFinish()),
    largeLength: (await text(await send("/large", {}))).length,
    withHostHeader: await text(await send("/echo", { headers: { host: "127.0.0.1" } })),
  };
}

export async function nodeClientWritesBodyInParts() {
  const put = async (headers, write) => text(await send("/echo", { method: "PUT", headers }, write));
  const twoBytes = { "content-length": 2 };
  const chunks = [Buffer.alloc(200_000, 1), Buffer.alloc(200_000, 2)];
  return [
    await put({}, (request) => Readable.from(chunks).pipe(request)),
    await put({}, (request) => {
      request.write("a");
      request.end("b");
    }),
    await put(twoBytes, (request) => request.write("ab", () => request.end())),
    await put(twoBytes, (request) => request.write("a", () => request.end("b"))),
  ];
}

export async function nodeClientReportsFailures() {
  const { port } = new URL(at(""));
  // The path must not become a part of the server's address.
  const splitPort = { port: port.slice(0, -1), path: `${port.at(-1)}/echo`, signal: AbortSignal.timeout(1000) };
  const destroyOnTimeout = (request) => request.on("timeout", () => request.destroy()).end();

  return {
    reachedSplitPort: await send("", splitPort).then(
      (response) => response.statusCode === 200,
      () => false,
    ),
    timedOut: await errorCodeOf(() => send("/never", { timeout: 10 }, destroyOnTimeout)),
    aborted: await errorCodeOf(() => send("/never", { signal: AbortSignal.timeout(10) })),
    brokenBody: await errorCodeOf(async () => text(await send("/broken", {}))),
  };
}

/** The timeout is longer than each request, but shorter than the last one's wait for its turn. */
export async function limitsSocketsOfAgent({ effects }) {
  const options = { agent: new http.Agent({ maxSockets: 1 }), method: "POST", timeout: 3000 };
  const events = [];
  const post = (delay) =>
    new Promise((resolve) => {
      const request = http.request(`${effects}?delay=${delay}`, options, resolve);
      request.on("timeout", () => events.push("timeout")).end();
    })
      .then(text)
      .then(() => events.push(delay));

  await Promise.all([900, 850, 800, 750, 0].map(post));
  return events;
}
