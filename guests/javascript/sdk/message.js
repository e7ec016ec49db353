// The argument of `handle(message)`. pumphouse.d.ts documents it.
import { decode, parseJson } from "#host";

import { Unacceptable } from "./pumphouse.js";

// The deepest nesting of JSON that we parse. JSON.parse recurses without a limit, and a stack overflow ends the
// instance and can't be caught.
const MAX_DEPTH = 1000;

/** @import * as types from "pumphouse" */
/** @implements {types.Message} */
export class Message {
  constructor(fields) {
    this.id = fields.id;
    this.source = fields.source;
    this.deliveryCount = fields.deliveryCount >>> 0; // QuickJS passes it as a signed number
    this.headers = addNames(fields.headers);
    this.contentType = fields.contentType;
    this.orderingKey = fields.orderingKey;
    this.publishedAt = fields.publishedAt == null ? null : Number(fields.publishedAt);
    // This copies the bytes on purpose. The garbage collector starts when enough memory was allocated, but doesn't
    // count bytes that the host has written. It does count a copy. Without the copy, old bodies could fill the memory
    // before any collection.
    this.body = new Body(fields.body);
  }

  header(name) {
    return this.headers.find(([found]) => found === name)?.[1];
  }

  text() {
    return decode(this.body, true) ?? rejectEncoding();
  }

  json() {
    const text = this.text();
    if (text.length > MAX_DEPTH && isTooDeep(text, this.body)) {
      throw new Unacceptable(`the body is nested more than ${MAX_DEPTH} levels deep`);
    }
    try {
      return parseJson(text);
    } catch (error) {
      // Only a syntax error rejects the message. Other errors, such as a lack of memory, aren't the message's fault.
      throw error instanceof SyntaxError ? new Unacceptable(error.message) : error;
    }
  }
}

/**
 * Makes `headers.type` work on the list of pairs. A name gets its first value. We skip names that would replace a part
 * of the list, such as "length" or "0".
 */
function addNames(headers) {
  for (const [name, value] of headers)
    if (!(name in headers) && !Number.isInteger(Number(name))) Object.defineProperty(headers, name, { value });
  return headers;
}

/** Makes `JSON.parse(message.body)` work, as with Node's Buffer. A Uint8Array's own `toString` returns "123,34,…". */
class Body extends Uint8Array {
  toString(encoding = "utf8") {
    if (!/^utf-?8$/i.test(encoding)) throw new TypeError("toString() only decodes UTF-8; use toBase64() or toHex()");
    return decode(this, true) ?? rejectEncoding();
  }
}

function rejectEncoding() {
  throw new Unacceptable("the body isn't UTF-8");
}

/**
 * Matches all of a JSON text except the brackets outside of strings. `{1,256}` instead of `+` limits the memory that
 * one match needs for backtracking.
 */
const NOT_BRACKETS = /(?:[^"[\]{}]|"[^]*?"){1,256}/g;

function isTooDeep(text, bytes) {
  if (count(bytes, "[") + count(bytes, "{") <= MAX_DEPTH) return false;
  // We first remove escaped backslashes and quotes, so that every remaining quote starts or ends a string.
  const brackets = text.replaceAll("\\\\", "").replaceAll('\\"', "").replace(NOT_BRACKETS, "");
  let depth = 0;
  for (const bracket of brackets) {
    depth += bracket === "[" || bracket === "{" ? 1 : -1;
    if (depth > MAX_DEPTH) return true;
  }
  return false;
}

/** Counts a character, but stops above `MAX_DEPTH`. */
function count(bytes, character) {
  const byte = character.charCodeAt(0);
  let found = 0;
  for (let at = -1; found <= MAX_DEPTH && (at = bytes.indexOf(byte, at + 1)) >= 0;) found++;
  return found;
}
