// The global `fetch`. This file handles redirects and aborting.
//
// body.js checks the arguments, and exchange.js sends the request. download.js collects the response's body, and
// unpack.js decompresses it.
import { fail, fulfill, pending } from "../../../engine/promise.js";
import { HOST, HREF, ORIGIN, PATHNAME, PROTOCOL, SEARCH, parseUrl } from "../url.js";
import { RECEIVED, Response, chunkToBytes, describeRequest } from "./body.js";
import { Download } from "./download.js";
import { Exchange } from "./exchange.js";
import { checkHost, findHeader, pairsOf, parseHeaders, receivedHeaders } from "./headers.js";
import { Upload } from "./upload.js";

const MAX_REDIRECTS = 20;
const REDIRECTS = [301, 302, 303, 307, 308];
const ENCODING = "content-encoding";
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
    new Fetch(describeRequest(input, options ?? {}), promise, 0).start();
  } catch (error) {
    fail(promise, error);
  }
  return promise;
}

const failure = (cause) => new TypeError(`fetch failed: ${cause.message}`, { cause });
const isStreamed = (body) => body !== null && typeof body !== "string" && !(body instanceof Uint8Array);

/**
 * One request of `fetch`, which is also the listener of its Exchange. A redirect starts a new `Fetch` with the same
 * promise.
 */
class Fetch {
  constructor(request, promise, redirects) {
    this.request = request;
    this.promise = promise;
    this.redirects = redirects;
  }

  start() {
    const { url, method, headers, body, signal } = this.request;
    const protocol = url[PROTOCOL];
    if (protocol !== "https:" && protocol !== "http:")
      throw new TypeError(`fetch failed: ${protocol} URLs aren't supported`);
    if (signal?.aborted) throw signal.reason;

    const pairs = pairsOf(headers);
    completeHeaders(pairs, url);
    const path = url[PATHNAME] + url[SEARCH];
    const upload = isStreamed(body) ? new Upload() : undefined;
    this.address = url[ORIGIN] + path;
    this.exchange = new Exchange(
      { method, url: this.address, protocol, host: url[HOST], path, headers: pairs, body: upload ?? body },
      this,
    );

    signal?.addEventListener("abort", (this.onAbort = () => this.stop(signal.reason)));
    if (upload) copyStream(body, upload).catch((error) => this.stop(failure(error)));
    this.exchange.start();
  }

  onCompleteResponse(status, headers, body) {
    this.release();
    this.onResponse(status, headers, body);
  }

  /** `completeBody` is set if all of the body has already arrived. */
  onResponse(status, headers, completeBody) {
    const { method, redirect } = this.request;
    if (status >= 300 && redirect !== "manual" && REDIRECTS.includes(status)) {
      const location = findHeader(parseHeaders(headers), "location");
      if (location) return this.followRedirect(status, location);
    }

    // These statuses are "No Content", "Reset Content" and "Not Modified".
    const hasBody = method !== "HEAD" && status !== 204 && status !== 205 && status !== 304;
    // We search the raw text first, so that we needn't parse the headers of most responses.
    const encoding = hasBody && headers.indexOf(ENCODING) >= 0 && receivedHeaders(headers).get(ENCODING);
    let body = completeBody;
    if (!completeBody || encoding) {
      this.download = new Download(this.exchange);
      if (completeBody) this.download.end(body);
      body = encoding ? require("./unpack.js").unpack(this.download, encoding) : this.download;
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

  isReading() {
    return this.download.hasReader;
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

      // As the standard says, 303 turns every method but HEAD into GET. 301 and 302 do that only for POST. 307 and 308
      // keep the method.
      const becomesGet = status === 303 ? request.method !== "HEAD" : status < 303 && request.method === "POST";
      if (becomesGet) {
        Object.assign(request, { method: "GET", body: null });
        for (const name of ABOUT_THE_BODY) request.headers.delete(name);
      }
      if (isStreamed(request.body)) throw new TypeError("fetch failed: a stream can't be sent again after a redirect");
      if (request.url[ORIGIN] !== this.request.url[ORIGIN])
        for (const name of FOR_ONE_ORIGIN) request.headers.delete(name);

      new Fetch(request, this.promise, this.redirects + 1).start();
    } catch (error) {
      fail(this.promise, error);
    }
  }
}

/** Checks `host`, and adds the default headers. */
function completeHeaders(pairs, url) {
  let hasAccept = false;
  let hasUserAgent = false;
  for (let at = 0; at < pairs.length; at++) {
    const name = pairs[at][0];
    if (name === "accept") hasAccept = true;
    else if (name === "user-agent") hasUserAgent = true;
    else if (name === "host") checkHost(pairs[at][1], url[PROTOCOL], url[HOST]);
  }
  if (!hasAccept) pairs.push(ACCEPT);
  if (!hasUserAgent) pairs.push(USER_AGENT);
}

async function copyStream(stream, upload) {
  for await (const chunk of stream) await new Promise((resolve) => upload.write(chunkToBytes(chunk), resolve));
  upload.end();
}
