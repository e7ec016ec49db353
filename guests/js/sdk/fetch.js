// The part of the Fetch API that needs no streams.
import http from "pumphouse:handler/http@1.0.0";

import { requireMessage } from "./event-loop.js";
import { TextDecoder, encode, toBytes } from "./text.js";

export function fetch(url, options = {}) {
  requireMessage("fetch()");
  return Promise.try(send, String(url).toWellFormed(), options);
}

function send(address, options) {
  const url = URL.parse(address)?.href ?? address; // escapes spaces; the host explains an invalid URL
  const method = String(options.method ?? "GET").toUpperCase();
  const headers = new Headers(options.headers);
  const request = { url, method, body: encodeBody(options.body, headers), headers: [...headers] };
  let response;
  try {
    response = http.fetch(request);
  } catch (error) {
    throw new TypeError(`fetch failed: ${error.message}`);
  }
  return Object.assign(new Response(response.body, response), { url });
}

/** Returns a copy of the body as bytes, and adds its content type to the headers if they have none. */
function encodeBody(body, headers) {
  if (body == null) return new Uint8Array();
  if (ArrayBuffer.isView(body) || body instanceof ArrayBuffer) return toBytes(body).slice();
  const isForm = body instanceof URLSearchParams;
  if (typeof body === "object" && !isForm) throw new TypeError("the body is an object: use JSON.stringify()");
  const type = isForm ? "application/x-www-form-urlencoded" : "text/plain";
  if (!headers.has("content-type")) headers.set("content-type", `${type};charset=UTF-8`);
  return encode(String(body));
}

export class Response {
  url = "";
  #body;

  constructor(body, { status = 200, statusText = "", headers } = {}) {
    Object.assign(this, { status, statusText, ok: status >= 200 && status < 300, headers: new Headers(headers) });
    this.#body = encodeBody(body, this.headers);
  }

  async bytes() {
    return this.#body;
  }

  async arrayBuffer() {
    return this.#body.buffer;
  }

  async text() {
    return new TextDecoder().decode(this.#body);
  }

  async json() {
    // Without `await`, the caller's line is in the stack trace of a syntax error.
    return JSON.parse(new TextDecoder().decode(this.#body));
  }
}

const normalize = (name) => String(name).toLowerCase().toWellFormed();

export class Headers extends Map {
  constructor(headers = []) {
    super();
    for (const [name, value] of Symbol.iterator in headers ? headers : Object.entries(headers)) this.append(name, value);
  }

  get(name) {
    return super.get(normalize(name)) ?? null;
  }

  has(name) {
    return super.has(normalize(name));
  }

  set(name, value) {
    super.set(normalize(name), String(value).trim().toWellFormed());
  }

  append(name, value) {
    this.set(name, this.has(name) ? `${this.get(name)}, ${value}` : value);
  }

  delete(name) {
    super.delete(normalize(name));
  }
}
