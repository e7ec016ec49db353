// The servers that the test cases call: two for HTTP, and three for plain TCP. The script prints their ports, and exits
// when its standard input ends. The sandbox's tests of JavaScript use it too.
import { createHash, createHmac, createPrivateKey, privateDecrypt } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import net from "node:net";
import { buffer } from "node:stream/consumers";
import { gzipSync } from "node:zlib";

import keys from "./cases/javascript/cases/keys.json" with { type: "json" };

const key = createPrivateKey({ key: Buffer.from(keys.rsa.der, "base64"), format: "der", type: "pkcs1" });

const waiting = [];
const notes = [];
/** The bodies of the requests to each path below /effects. */
const effects = new Map();
const owners = new Set();

/** Records a request. A GET returns the path's records instead. `?delay=` postpones the answer by milliseconds. */
function answerEffect({ pathname, searchParams }, method, body, response) {
  const recorded = effects.get(pathname) ?? [];
  if (method === "GET") return response.end(JSON.stringify(recorded));

  effects.set(pathname, [...recorded, String(body)]);
  return setTimeout(() => response.end("recorded"), Number(searchParams.get("delay")));
}

/**
 * Stands in for a vendor's API, and answers with a description of the request. The description is repeated under
 * `data`, because GraphQL clients return only that field.
 */
function answerApi({ method, url, headers }, body, response) {
  const data = { method, path: url, body: String(body), authorization: headers.authorization };
  return response
    .setHeader("content-type", "application/json")
    .end(JSON.stringify({ ok: true, id: "1", ...data, data }));
}

async function answer(request, response) {
  const url = new URL(request.url, "http://server");
  const { pathname, searchParams } = url;
  const { method, headers } = request;
  const body = await buffer(request);
  if (pathname.startsWith("/effects/")) return answerEffect(url, method, body, response);
  // `/v1` is for Stripe's JavaScript client, which can't put `/api` in front of its paths.
  if (/^\/(api|v1)\//.test(pathname)) return answerApi(request, body, response);

  switch (pathname) {
    case "/owners":
      response.end(owners.has(String(body)) ? "taken" : "free");
      return owners.add(String(body));
    case "/echo": {
      const shown = body.length < 1000 ? String(body) : createHash("md5").update(body).digest("hex");
      response.setHeader("set-cookie", ["a=1", "b=2"]);
      return response.end(
        JSON.stringify({ method, body: shown, type: headers["content-type"], authorization: headers.authorization }),
      );
    }
    case "/mirror":
      return response
        .setHeader("x-length", headers["content-length"] ?? "none")
        .setHeader("x-note", headers["x-note"] ?? "")
        .end(body);
    case "/empty":
      return response.writeHead(204).end();
    case "/notes":
      if (method === "POST") notes.push(body.length);
      return response.end(notes.join(" "));
    case "/decrypt":
      return response.end(privateDecrypt(key, body));
    case "/reset":
      return response.destroy();
    case "/redirect":
      return response
        .writeHead(Number(searchParams.get("status")), { location: searchParams.get("to") ?? request.url })
        .end();
    case "/gzip":
      return response.setHeader("content-encoding", "gzip").end(gzipSync("unpacked"));
    case "/zeros":
      return response.setHeader("content-encoding", "gzip").end(gzipSync(Buffer.alloc(100 * 2 ** 20)));
    case "/gzip/empty":
      return response.setHeader("content-encoding", "gzip").end();
    case "/gzip/twice":
      return response.setHeader("content-encoding", ["gzip", "gzip"]).end(gzipSync(gzipSync("unpacked")));
    case "/large":
      return response.end(Buffer.alloc(3_000_000, "abc"));
    case "/unfinished":
      return response.write("start");
    case "/broken":
      return response.setHeader("content-length", 100).write("start", () => setTimeout(() => response.destroy(), 20));
    case "/three":
      // Answers only if three requests are open at the same time.
      if (waiting.push(response) === 3) for (const open of waiting.splice(0)) open.end("together");
      return undefined;
    case "/webhook": {
      const signature = createHmac("sha256", "webhook-key").update(
        `${headers["webhook-id"]}.${headers["webhook-timestamp"]}.${body}`,
      );
      return response.writeHead(headers["webhook-signature"] === `v1,${signature.digest("base64")}` ? 204 : 401).end();
    }
    case "/never":
      return undefined;
    default:
      return response.writeHead(404).end();
  }
}

const servers = [0, 1].map(() =>
  createServer((request, response) => answer(request, response).catch(() => response.destroy())).listen(0, "127.0.0.1"),
);
/** Echoes what it gets. A few special words make it close the connection, answer late, in two parts, or not at all. */
function echo(socket) {
  socket
    .on("error", () => {})
    .on("data", (bytes) => {
      const text = String(bytes);
      if (text === "quit") socket.end();
      else if (text === "slow") setTimeout(() => socket.write(bytes), 1500);
      else if (text === "split") socket.write("sp", () => setTimeout(() => socket.write("lit"), 1500));
      else if (text !== "ignored") socket.write(bytes);
    });
}
const greet = (socket) => (echo(socket), socket.write("hello"));
/** Imitates a NATS server just enough: it greets, and replies to pings and to requests with an inbox. */
function nats(socket) {
  socket.on("error", () => {}).write("INFO {}");
  socket.on("data", (bytes) => /PING|inbox/.test(bytes) && setTimeout(() => socket.write("reply"), 20));
}
servers.push(...[echo, greet, nats].map((serve) => net.createServer(serve).listen(0, "127.0.0.1")));
await Promise.all(servers.map((server) => once(server, "listening")));
console.log(servers.map((server) => server.address().port).join(" "));
process.stdin.on("end", () => process.exit()).resume();
