// The global `fetch`. This file handles redirects and aborting.
//
// body.js checks the arguments. exchange.js sends the request, or shortcut.js if it is a small POST. download.js
// collects the response's body, and unpack.js decompresses it.
import { unsentRequests } from "../event-loop.js";
import { fail, fulfill, pending } from "../promise.js";
import { HASH, HOST, HREF, ORIGIN, PATHNAME, PROTOCOL, SEARCH, parseUrl } from "../url.js";
import { RECEIVED, Response, chunkToBytes, describeRequest } from "./body.js";
import { Download } from "./download.js";
import { Exchange, copyForGc } from "./exchange.js";
import { checkHost, findHeader, pairsOf } from "./headers.js";
import { fitsShortcut, sendAndWait } from "./shortcut.js";

const MAX_REDIRECTS = 20;
const REDIRECTS = [301, 302, 303, 307, 308];
const [ACCEPT, USER_AGENT] = [
  ["accept", "*/*"],
  ["user-agent", "pumphouse"],
];
/** A redirect to another origin drops these headers, or that server would get the handler's credentials. */
const FOR_ONE_ORIGIN = ["authorization", "cookie", "host", "proxy-authorization"];
/** A redirect that drops the body drops these too. */
const ABOUT_THE_BODY = ["content-type", "content-length", "content-encoding", "content-language", "content-location"];

export function fetch(input, options) {
  const promise = pending();
  try {
    new Fetch(describeRequest(input, options ?? {}), promise, 0).prepare();
  } catch (error) {
    fail(promise, error);
  }
  return promise;
}

const failure = (cause) => new TypeError(`fetch failed: ${cause.message}`, { cause });

/** One request, and the listener of its Exchange. A redirect starts another, with the same promise. */
class Fetch {
  constructor(request, promise, redirects) {
    this.request = request;
    this.promise = promise;
    this.redirects = redirects;
  }

  prepare() {
    const { url, headers, body, signal } = this.request;
    if (url[PROTOCOL] !== "https:" && url[PROTOCOL] !== "http:")
      throw new TypeError(`fetch failed: ${url[PROTOCOL]} URLs aren't supported`);
    if (signal?.aborted) throw signal.reason;

    const own = pairsOf(headers);
    const host = findHeader(own, "host");
    if (host !== undefined) checkHost(host, url[PROTOCOL], url[HOST]);

    this.pairs = own.slice();
    if (findHeader(own, "accept") === undefined) this.pairs.push(ACCEPT);
    if (findHeader(own, "user-agent") === undefined) this.pairs.push(USER_AGENT);
    this.address = url[HASH] === "" ? url[HREF] : url[HREF].slice(0, -url[HASH].length);

    // The event loop calls `start` when it knows whether the request may block.
    if (fitsShortcut(this.request, own)) unsentRequests.push(this);
    else this.start(false);
  }

  start(mayBlock) {
    const { url, method, headers, body, signal } = this.request;
    if (mayBlock) return sendAndWait(this.address, this.pairs, body, this);

    const isBytes = body instanceof Uint8Array;
    if (isBytes && !headers.has("content-length")) this.pairs.push(["content-length", String(body.length)]);

    this.exchange = new Exchange(
      {
        method,
        protocol: url[PROTOCOL],
        host: url[HOST],
        path: url[PATHNAME] + url[SEARCH],
        headers: this.pairs,
        hasBody: body !== null,
      },
      this,
    );
    signal?.addEventListener("abort", (this.onAbort = () => this.stop(signal.reason)));
    if (isBytes) {
      this.exchange.write(body);
      this.exchange.end();
    } else if (body) {
      upload(body, this.exchange).catch((error) => this.stop(failure(error)));
    }
    this.exchange.start();
  }

  /** `whole` is the body, if it has already arrived. */
  onResponse(status, headers, whole) {
    const { method, redirect } = this.request;
    const location = redirect !== "manual" && REDIRECTS.includes(status) && findHeader(headers, "location");
    if (location) return this.followRedirect(status, location);

    // These statuses are "No Content", "Reset Content" and "Not Modified".
    const hasBody = method !== "HEAD" && status !== 204 && status !== 205 && status !== 304;
    const encoding = hasBody && findHeader(headers, "content-encoding");
    let body = whole && copyForGc(whole);
    if (!whole || encoding) {
      this.download = new Download(this.exchange);
      if (whole) this.download.end(body);
      body = encoding ? require("./unpack.js").unpack(this.download, headers) : this.download;
    }

    if (!hasBody) body = null;
    fulfill(
      this.promise,
      new Response(RECEIVED, { status, headers, body, url: this.address, redirected: this.redirects > 0 }),
    );
  }

  onData(bytes) {
    this.download.add(bytes);
  }

  onEnd() {
    this.release();
    this.download.end();
  }

  onError(error) {
    this.stop(failure(error));
  }

  stop(error) {
    this.release();
    if (this.download) this.download.fail(error);
    else fail(this.promise, error);
  }

  release() {
    if (this.onAbort) this.request.signal.removeEventListener("abort", this.onAbort);
    this.exchange?.close();
    this.exchange = this.onAbort = undefined;
  }

  followRedirect(status, location) {
    this.release();
    try {
      const request = { ...this.request, url: parseUrl(location, this.request.url[HREF]) };
      if (request.redirect === "error") throw new TypeError("fetch failed: unexpected redirect");
      if (this.redirects === MAX_REDIRECTS) throw new TypeError("fetch failed: too many redirects");

      // As the standard says: 303 turns everything but HEAD into GET, 301 and 302 only POST, and 307 and 308 nothing.
      const becomesGet = status === 303 ? request.method !== "HEAD" : status < 303 && request.method === "POST";
      if (becomesGet) {
        Object.assign(request, { method: "GET", body: null });
        for (const name of ABOUT_THE_BODY) request.headers.delete(name);
      }
      if (request.body && !(request.body instanceof Uint8Array))
        throw new TypeError("fetch failed: a stream can't be sent again after a redirect");
      if (request.url[ORIGIN] !== this.request.url[ORIGIN])
        for (const name of FOR_ONE_ORIGIN) request.headers.delete(name);

      new Fetch(request, this.promise, this.redirects + 1).prepare();
    } catch (error) {
      fail(this.promise, error);
    }
  }
}

async function upload(stream, exchange) {
  for await (const chunk of stream) await new Promise((resolve) => exchange.write(chunkToBytes(chunk), resolve));
  exchange.end();
}
