// The HTTPS service that the handlers call. It checks each sum, and answers after a delay. It also stands in for
// S3, without checking signatures.
// Usage: node service.mjs CERTIFICATE KEY
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";

import { serve, sharedClock } from "./control.mjs";
import { expectedCents } from "./order.mjs";

// The body is searched with a pattern instead of parsed as JSON, because an AWS SDK may wrap it in chunks.
const SUMMARY = /"id": ?(\d+), ?"cents": ?(\d+)/;
const QUERY = /\?id=(\d+)&cents=(\d+)$/;

const open = new Set();
let nextDelay;
let counts;
// With `workers`, further requests wait in `queue`. With `capacity`, further requests get the status 429.
let limit;
const queue = [];
reset([0, false]);

function setDelay([meanMs, varies]) {
  nextDelay = varies ? () => -meanMs * Math.log(1 - Math.random()) : () => meanMs;
}

function reset([meanMs, varies, newLimit]) {
  setDelay([meanMs, varies]);
  limit = { workers: Infinity, capacity: Infinity, ...newLimit };
  counts = { answered: 0, invalid: 0, refused: 0, connections: 0, maxOpen: 0, tookMs: 0, workMs: 0, orders: new Map() };
}

function answer(request, body, response) {
  const [, id, cents] = SUMMARY.exec(body) ?? QUERY.exec(request.url) ?? [];
  if (Number(cents) !== expectedCents(Number(id)) || !request.headers.authorization) {
    counts.invalid++;
    console.error(`invalid request: ${request.method} ${request.url} ${body.slice(0, 200)}`);
    return response.writeHead(400).end();
  }

  if (open.size >= limit.capacity) {
    counts.refused++;
    return response.writeHead(429).end();
  }

  const arrived = performance.now();
  const start = () => work(request, id, response, arrived);
  if (open.size < limit.workers) start();
  else queue.push(start);
}

function work(request, id, response, arrived) {
  // Some handlers make a second request for each order, to /audit. It doesn't count as another message.
  const entry = { since: performance.now(), delayMs: nextDelay(), isCounted: request.url !== "/audit" };
  open.add(entry);
  counts.maxOpen = Math.max(counts.maxOpen, open.size);
  if (entry.isCounted && !counts.orders.has(Number(id))) counts.orders.set(Number(id), sharedClock());

  setTimeout(() => {
    open.delete(entry);
    if (entry.isCounted) counts.answered++;
    counts.tookMs += performance.now() - arrived;
    counts.workMs += performance.now() - entry.since;
    queue.shift()?.();
    const text = request.method === "PUT" ? "" : '{"accepted":true}';
    response.writeHead(200, { "content-type": "application/json", "content-length": text.length, etag: '"0"' });
    response.end(text);
  }, entry.delayMs);
}

const [cert, key] = process.argv.slice(2).map((path) => readFileSync(path));
// The long timeout keeps a consumer's connections open while the benchmark measures other consumers.
const server = createServer({ cert, key, keepAliveTimeout: 600_000 }, (request, response) => {
  let body = "";
  request.setEncoding("latin1");
  request.on("data", (chunk) => (body += chunk)).on("end", () => answer(request, body, response));
});
server.on("secureConnection", () => counts.connections++);
await once(server.listen({ host: "127.0.0.1", port: 0, backlog: 1024 }), "listening");

await serve({
  endpoint: () => `https://127.0.0.1:${server.address().port}`,

  reset,
  setDelay,

  // When each order arrived, in the order of publishing.
  arrivals: () => [...counts.orders].sort(([one], [other]) => one - other).map(([, time]) => time),

  counts() {
    // An open request counts by the fraction of its delay that has passed. Otherwise, a rate would depend on whether
    // 400 concurrent requests end just before the measurement or just after it.
    const now = performance.now();
    let progress = counts.answered;
    for (const { since, delayMs, isCounted } of open) {
      if (isCounted) progress += Math.min(1, (now - since) / delayMs);
    }
    return { ...counts, orders: counts.orders.size, progress, seconds: now / 1000 };
  },
});
