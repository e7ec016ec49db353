// Lets the AWS SDK send its usual requests without `node:http`. This is only for speed.
//
// The SDK's `NodeHttpHandler` starts several timers for each request, and listens to a request and a socket that we
// only imitate. We pass a request directly to an Exchange, if the result is the same. Others take the SDK's own path.
import { startTimeout } from "../../engine/event-loop.js";
import { asBuffer } from "../../platform/node/buffer.js";
import {
  IncomingMessage,
  UNESCAPED,
  createResponse,
  joinUrl,
  withoutDefaultPort,
} from "../../platform/node/http-request.js";
import { ownRequests } from "../../platform/node/http.js";
import { requireBuiltin } from "../../platform/node/modules.js";
import { Exchange } from "../../platform/web/http/exchange.js";
import { checkHost, checkName, checkValue } from "../../platform/web/http/headers.js";

/** The handler's settings that we follow, or that have no effect here. A newer SDK may have more. */
const KNOWN_SETTINGS = new Set(
  "socketTimeout defaultSocketTimeout httpAgent httpAgentProvider httpsAgent logger".split(" "),
);
const KNOWN_AGENT_OPTIONS = new Set(["keepAlive", "maxSockets"]);
const NONE = new Set();

/** The SDK decides by the name `TimeoutError` whether it tries again. It gives that name to errors with these codes. */
const TIMEOUT_CODES = ["ECONNRESET", "EPIPE", "ETIMEDOUT"];

/** Changes the exports of `@smithy/node-http-handler`. `tools` has two of its imports. See library.js. */
export function speedUp(sdk, tools) {
  const { handle } = sdk.NodeHttpHandler.prototype;
  sdk.NodeHttpHandler.prototype.handle = function (request, options) {
    // The SDK's own path fills `config`, at the first request.
    const isDirect = this.config && isPlain(request) && hasOnly(options, NONE) && canFollow(this.config, request);
    return isDirect ? send(request, this.config, tools) : handle.call(this, request, options);
  };

  // The SDK pipes each response into a second stream. Most have already arrived completely.
  const { streamCollector } = sdk;
  sdk.streamCollector = (stream) =>
    isBuffered(stream) ? Promise.resolve(new Uint8Array(stream.read() ?? 0)) : streamCollector(stream);
}

const isBuffered = (stream) =>
  stream instanceof IncomingMessage &&
  stream.complete &&
  stream.readable &&
  stream.readableFlowing === null &&
  !stream.readableEncoding;

function hasOnly(object, names) {
  for (const name in object) if (object[name] !== undefined && !names.has(name)) return false;
  return true;
}

function isPlain({ method, hostname, path, username, password, fragment, headers, body }) {
  // The handler gets the response to a GET as a stream, and may use its `req` and `socket`. Ours has neither.
  if (method !== "POST" && method !== "PUT") return false;
  if (username != null || password != null || fragment || UNESCAPED.test(hostname + path)) return false;
  if (body != null && typeof body !== "string" && !(body instanceof Uint8Array)) return false;

  for (const name in headers) if (typeof headers[name] !== "string") return false;
  return true;
}

function canFollow(config, { protocol }) {
  const isSecure = protocol === "https:";
  const agent = isSecure ? config.httpsAgent : config.httpAgent;
  return (
    hasOnly(config, KNOWN_SETTINGS) &&
    agent?.options &&
    hasOnly(agent.options, KNOWN_AGENT_OPTIONS) &&
    !agent.connect &&
    // Tracers and mocks replace `request`, and must see every request.
    ownRequests.has(requireBuiltin(isSecure ? "https" : "http").request)
  );
}

function send(request, config, { HttpResponse, buildQueryString }) {
  return new Promise((resolve, reject) => {
    let body, timeout;

    function close() {
      exchange.close();
      timeout?.close();
    }

    function fail(error) {
      close();
      if (body) return void body.destroy(error);
      reject(TIMEOUT_CODES.includes(error.code) ? Object.assign(error, { name: "TimeoutError" }) : error);
    }

    const exchange = new Exchange(describe(request, buildQueryString), {
      onResponse(status, headers) {
        timeout?.refresh();
        body = createResponse(exchange, status, headers, close);
        const joined = { ...body.headers };
        if (joined["set-cookie"]) joined["set-cookie"] = joined["set-cookie"].join(",");
        resolve({
          response: new HttpResponse({ statusCode: status, reason: body.statusMessage, headers: joined, body }),
        });
      },
      onData(chunk) {
        timeout?.refresh();
        if (!body.push(asBuffer(chunk))) exchange.pause();
      },
      onEnd() {
        timeout?.close();
        body.complete = true;
        body.push(null);
      },
      onError: fail,
    });

    const milliseconds = config.socketTimeout ?? config.defaultSocketTimeout;
    if (Number.isFinite(milliseconds) && milliseconds > 0)
      timeout = startTimeout(() => fail(inactivityError(milliseconds)), milliseconds);

    exchange.start();
  });
}

const inactivityError = (milliseconds) =>
  Object.assign(new Error(`the request timed out after ${milliseconds} ms of inactivity`), { name: "TimeoutError" });

/** Returns the request in the form that an Exchange takes. */
function describe({ method, protocol, hostname, port, path, query, headers, body }, buildQueryString) {
  const host = withoutDefaultPort(protocol, port ? `${hostname}:${port}` : hostname);
  const search = query ? buildQueryString(query) : "";

  // If two names differ only in case, the last one counts.
  const fields = new Map();
  for (const name in headers) fields.set(checkName(name), checkValue(name, headers[name]));
  if (fields.has("host")) checkHost(fields.get("host"), protocol, host);

  const target = search ? `${path}?${search}` : path;
  const url = joinUrl(protocol, host, target);
  return { method, url, protocol, host, path: target, headers: [...fields], body: body ?? null };
}
