// The globals URL and URLSearchParams. The host parses URLs, because that is too slow in an interpreter.
import host from "pumphouse:native/urls@1.0.0";

import { throwIfBuilding } from "../../engine/snapshot.js";
import { decode, encodeLatin1 } from "./text.js";

/** The parts of a URL, in the order in which the host returns them. */
const PARTS = [
  "href",
  "origin",
  "protocol",
  "username",
  "password",
  "host",
  "hostname",
  "port",
  "pathname",
  "search",
  "hash",
];
// Indexes into `PARTS`. `fetch` uses the plain array from `parseUrl`, without creating a URL.
export const HREF = 0;
export const ORIGIN = 1;
export const PROTOCOL = 2;
export const USERNAME = 3;
export const PASSWORD = 4;
export const HOST = 5;
export const PATHNAME = 8;
export const SEARCH = 9;
export const HASH = 10;

/** The host's limit for a URL. We check it first, because the host would end the instance for a longer one. */
const MAX_BYTES = 32 * 1024;

function forHost(value) {
  throwIfBuilding();
  const text = String(value).toWellFormed();
  // Each UTF-16 unit needs at most three bytes in UTF-8, so we needn't encode a short text to know that it fits.
  if (text.length * 3 > MAX_BYTES && Buffer.byteLength(text) > MAX_BYTES)
    throw new RangeError("a URL may have at most 32 KiB");
  return text;
}

/** Returns the values of `PARTS`, or undefined. */
const tryParse = (url, base) => host.parse(forHost(url), base === undefined ? null : forHost(base))?.split("\n");

/** The last URL that `parseUrl` has parsed, and its result. Many handlers send every request to the same URL. */
let lastUrl, lastParts;

/** Returns the values of `PARTS`. The error doesn't repeat the URL, which may contain a password. */
export function parseUrl(url, base) {
  const isPlain = base === undefined && typeof url === "string";
  if (isPlain && url === lastUrl) return lastParts;

  const parts = tryParse(url, base);
  if (!parts) throw Object.assign(new TypeError("Invalid URL"), { code: "ERR_INVALID_URL" });
  if (isPlain) {
    lastUrl = url;
    lastParts = parts;
  }
  return parts;
}

/** `attach(parameters, url)` fills the parameters from the URL's query. From then on, changing them changes the URL. */
let attach;

export class URL {
  #parts;
  #parameters;

  constructor(url, base) {
    this.#parts = parseUrl(url, base);
  }

  static canParse = (url, base) => tryParse(url, base) !== undefined;
  static parse = (url, base) => (URL.canParse(url, base) ? new URL(url, base) : null);

  get searchParams() {
    return (this.#parameters ??= attach(new URLSearchParams(), this));
  }

  toString() {
    return this.#parts[HREF];
  }

  toJSON() {
    return this.#parts[HREF];
  }

  static {
    PARTS.forEach((name, index) => {
      function get() {
        return this.#parts[index];
      }
      function set(value) {
        this.#parts =
          name === "href" ? parseUrl(value) : host.set(forHost(this.href), name, forHost(value)).split("\n");
        if (this.#parameters) attach(this.#parameters, this);
      }
      Object.defineProperty(this.prototype, name, {
        get,
        set: name === "origin" ? undefined : set,
        enumerable: true,
        configurable: true,
      });
    });
  }
}

/** Decodes escapes such as `%C3%A9`. Invalid escapes stay as they are. */
export function percentDecode(text) {
  return text.includes("%")
    ? text.replace(/(?:%[\da-f]{2})+/gi, (found) => decode(encodeLatin1(unescape(found))))
    : text;
}

/** Forms differ from `encodeURIComponent`: a space is `+`, and five more characters are escaped. */
const escapeField = (text) =>
  encodeURIComponent(text).replace(/%20|[!'()~]/g, (found) =>
    found === "%20" ? "+" : `%${found.charCodeAt(0).toString(16).toUpperCase()}`,
  );

export function parseQuery(query) {
  if (query === "") return [];
  const fields = query.replaceAll("+", " ").split("&").filter(Boolean);
  return fields.map((field) => /^([^=]*)=?(.*)$/s.exec(field).slice(1).map(percentDecode));
}

const toText = (value) => String(value).toWellFormed();

export class URLSearchParams {
  #pairs;
  #url;

  constructor(fields = "") {
    if (fields === "") this.#pairs = [];
    else if (Object(fields) !== fields) this.#pairs = parseQuery(toText(fields).replace(/^\?/, ""));
    else
      this.#pairs = Array.from(Symbol.iterator in fields ? fields : Object.entries(fields), ([name, value]) => [
        toText(name),
        toText(value),
      ]);
  }

  [Symbol.for("nodejs.util.inspect.custom")](_, options, inspect) {
    const pairs = this.#pairs.map((pair) => pair.map((text) => inspect(text, options)).join(" => "));
    return `URLSearchParams {${pairs.length > 0 ? ` ${pairs.join(", ")} ` : ""}}`;
  }

  static {
    attach = (parameters, url) => {
      parameters.#url = url;
      parameters.#pairs = parseQuery(url.search.slice(1));
      return parameters;
    };
  }

  #change(pairs) {
    this.#pairs = pairs;
    if (this.#url) this.#url.search = this.toString();
  }

  get size() {
    return this.#pairs.length;
  }

  append(name, value) {
    this.#pairs.push([toText(name), toText(value)]);
    this.#change(this.#pairs);
  }

  delete(name, value) {
    this.#change(
      this.#pairs.filter((pair) => pair[0] !== toText(name) || (value !== undefined && pair[1] !== toText(value))),
    );
  }

  set(name, value) {
    const first = this.#pairs.find((pair) => pair[0] === toText(name));
    if (!first) return this.#change([...this.#pairs, [toText(name), toText(value)]]);
    first[1] = toText(value);
    this.#change(this.#pairs.filter((pair) => pair === first || pair[0] !== first[0]));
  }

  get(name) {
    return this.#values(name)[0] ?? null;
  }

  getAll(name) {
    return this.#values(name);
  }

  #values(name) {
    return this.#pairs.filter((pair) => pair[0] === toText(name)).map((pair) => pair[1]);
  }

  has(name, value) {
    return this.#values(name).some((found) => value === undefined || found === toText(value));
  }

  sort() {
    this.#change(this.#pairs.toSorted(([a], [b]) => (a > b) - (a < b)));
  }

  *entries() {
    for (let at = 0; at < this.#pairs.length; at++) yield [...this.#pairs[at]];
  }

  toString() {
    return this.#pairs.map((pair) => pair.map(escapeField).join("=")).join("&");
  }
}

/** Adds the methods that follow from `entries`, and the class's name. */
export function makeIterable({ prototype }, name) {
  // We don't call `this.entries` below. If a subclass built its `entries` on `keys`, the two would call each other
  // forever.
  const { entries } = prototype;
  const methods = {
    [Symbol.iterator]: entries,
    *keys() {
      for (const [key] of entries.call(this)) yield key;
    },
    *values() {
      for (const [, value] of entries.call(this)) yield value;
    },
    forEach(callback, receiver) {
      for (const [key, value] of entries.call(this)) callback.call(receiver, value, key, this);
    },
    [Symbol.toStringTag]: name,
  };
  for (const key of Reflect.ownKeys(methods))
    Object.defineProperty(prototype, key, { value: methods[key], writable: true, configurable: true });
}

makeIterable(URLSearchParams, "URLSearchParams");
Object.defineProperty(URL.prototype, Symbol.toStringTag, { value: "URL" });
