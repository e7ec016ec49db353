// The global Headers, and the checks of names and values that `fetch` and `node:http` share.
import { makeIterable } from "../url.js";

/**
 * Maps header names that have passed the check to their lowercase form. We cache them, because the engine's regular
 * expressions are slow.
 */
const knownNames = new Map();
const MAX_KNOWN_NAMES = 500;

export function checkName(name) {
  let lowercase = knownNames.get(name);
  if (lowercase) return lowercase;

  // Convert the name only once. An object's `toString` could return a different text after the check.
  const text = String(name);
  if (!/^[\w!#$%&'*+.^`|~-]+$/.test(text))
    throw Object.assign(new TypeError(`invalid header name "${name}"`), { code: "ERR_INVALID_HTTP_TOKEN" });
  lowercase = text.toLowerCase();
  if (knownNames.size < MAX_KNOWN_NAMES) knownNames.set(name, lowercase);
  return lowercase;
}

/** Most headers have the same value in each request. So this keeps the last result of `convert` for each name. */
function rememberLast(convert) {
  const known = new Map();
  return (name, value) => {
    const last = known.get(name);
    if (last !== undefined && last.value === value) return last.result;

    const result = convert(name, value);
    if (typeof value === "string" && (last || known.size < MAX_KNOWN_NAMES)) known.set(name, { value, result });
    return result;
  };
}

/**
 * Returns a header's value as trimmed text, or throws if it is invalid. The error leaves out the value, which may be a
 * secret.
 */
export const checkValue = rememberLast((name, value) => {
  const text = String(value).trim();
  if (!/^[\t -~\x80-\xff]*$/.test(text))
    throw Object.assign(new TypeError(`invalid character in the header "${name}"`), { code: "ERR_INVALID_CHAR" });
  return text;
});

/** Returns a checked `[name, value]`. Several Headers objects may share the cached pair, so nothing may change it. */
const toPair = rememberLast((name, value) => [checkName(name), checkValue(name, value)]);

/**
 * Checks that a header `host` from the handler names the URL's server, because Pumphouse always takes that header from
 * the URL. The port is optional, because some clients omit it.
 */
export function checkHost(value, protocol, authority) {
  const [given, own] = [value.toLowerCase(), authority.toLowerCase()];
  if (given === own || given === own.replace(/:\d+$/, "") || given === `${own}:${protocol === "https:" ? 443 : 80}`)
    return;
  throw new TypeError("a header `host` that names another server isn't supported; use that server's URL");
}

/** Returns the first value in a list of pairs with lowercase names. */
export function findHeader(pairs, name) {
  for (let at = 0; at < pairs.length; at++) if (pairs[at][0] === name) return pairs[at][1];
}

/**
 * The host takes and returns headers as one text, which is much cheaper to pass than a list. A handler's names and
 * values must come from `checkName` and `checkValue`, because a line break would add a header.
 */
export function formatHeaders(pairs) {
  let text = "";
  for (let at = 0; at < pairs.length; at++) text += pairs[at][0] + ":" + pairs[at][1] + "\n";
  return text.toWellFormed();
}

/** The reverse of `formatHeaders`. */
export function parseHeaders(text) {
  const pairs = [];
  for (let start = 0, end; (end = text.indexOf("\n", start)) >= 0; start = end + 1) {
    const colon = text.indexOf(":", start);
    pairs.push([text.slice(start, colon), text.slice(colon + 1, end)]);
  }
  return pairs;
}

/** Returns the list inside a Headers object, without copying it: pairs of a lowercase name and a value. */
export let pairsOf;
/** Creates headers from the host's text. */
export let receivedHeaders;

export class Headers {
  #pairs = [];

  constructor(headers) {
    if (headers == null) return;
    if (#pairs in headers) this.#pairs = headers.#pairs.slice();
    else if (Symbol.iterator in headers) for (const [name, value] of headers) this.append(name, value);
    else
      for (let names = Object.keys(headers), at = 0; at < names.length; at++)
        this.append(names[at], headers[names[at]]);
  }

  [Symbol.for("nodejs.util.inspect.custom")](_, options, inspect) {
    return `Headers ${inspect(Object.fromEntries(this), options)}`;
  }

  static {
    pairsOf = (headers) => headers.#pairs;
    receivedHeaders = (text) => {
      const headers = new Headers();
      headers.#pairs = parseHeaders(text);
      return headers;
    };
  }

  append(name, value) {
    this.#pairs.push(toPair(name, value));
  }

  delete(name) {
    const key = checkName(name);
    this.#pairs = this.#pairs.filter((pair) => pair[0] !== key);
  }

  set(name, value) {
    const text = checkValue(name, value);
    this.delete(name);
    this.#pairs.push([checkName(name), text]);
  }

  get(name) {
    const key = checkName(name);
    let found = null;
    for (let at = 0; at < this.#pairs.length; at++) {
      const pair = this.#pairs[at];
      if (pair[0] === key) found = found === null ? pair[1] : `${found}${key === "cookie" ? ";" : ","} ${pair[1]}`;
    }
    return found;
  }

  has(name) {
    return this.#pairs.length > 0 && this.get(name) !== null;
  }

  getSetCookie() {
    return this.#pairs.filter(([name]) => name === "set-cookie").map(([, value]) => value);
  }

  *entries() {
    for (const name of [...new Set(this.#pairs.map(([name]) => name))].sort()) {
      for (const value of name === "set-cookie" ? this.getSetCookie() : [this.get(name)]) yield [name, value];
    }
  }
}

makeIterable(Headers, "Headers");
