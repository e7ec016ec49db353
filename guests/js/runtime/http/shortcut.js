// Sends a request with one call of the host, instead of the thirty that wasi:http needs.
//
// That call blocks until the response is complete. So it's only for the usual small POST, and only while the handler
// waits for nothing else. Downloads remain streams.
import host from "pumphouse:handler/http@1.0.0";

import { CONNECTION_HEADERS } from "./exchange.js";

const MAX_BODY_BYTES = 64 * 1024;

/** The host would send other characters in headers as UTF-8. */
export function fitsShortcut({ method, body, signal }, headers) {
  if (method !== "POST" || signal || !(body instanceof Uint8Array) || body.length > MAX_BODY_BYTES) return false;

  let values = "";
  for (let at = 0; at < headers.length; at++) {
    if (CONNECTION_HEADERS.has(headers[at][0])) return false;
    values += headers[at][1];
  }
  return values.length < MAX_BODY_BYTES && !/[\x80-\xff]/.test(values);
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
