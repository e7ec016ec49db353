// Sends a request with one call of the host, instead of the thirty that wasi:http needs.
//
// This is only for speed. That call blocks until the response is complete, so it would delay timers and other requests,
// and can't be aborted. We use it only while the handler waits for nothing else, and only for the usual small POST: the
// response to a GET may be a large download, which must remain a stream.
import host from "pumphouse:handler/http@1.0.0";

import { CONNECTION_HEADERS } from "./exchange.js";
import { rememberLast } from "./headers.js";

const MAX_BODY_BYTES = 64 * 1024;

/**
 * Whether the shortcut can send this header. Two kinds need exchange.js: connection headers, which it removes, and
 * values that aren't ASCII, which it sends as Latin-1. The shortcut would send them as UTF-8.
 */
const fitsHeader = rememberLast((name, value) => !CONNECTION_HEADERS.has(name) && !/[\x80-\xff]/.test(value));

export function fitsShortcut({ method, body, signal }, headers) {
  if (method !== "POST" || signal || !(body instanceof Uint8Array) || body.length > MAX_BODY_BYTES) return false;

  let length = 0;
  for (let at = 0; at < headers.length; at++) {
    if (!fitsHeader(headers[at][0], headers[at][1])) return false;
    length += headers[at][1].length;
  }
  return length < MAX_BODY_BYTES;
}

/** The listener gets `onError(error)`, or `onResponse(status, pairs of name and text, body)`. */
export function sendAndWait(url, headers, body, listener) {
  let response;
  try {
    response = host.fetch({ method: "POST", url, headers, body });
  } catch (error) {
    if (typeof error.payload !== "string") throw error;
    return listener.onError(new Error(error.payload));
  }

  listener.onResponse(response.status, response.headers, response.body);
}
