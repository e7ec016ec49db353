// Implements `publish`. The host buffers the message, and sends it when the handler answers `ack`.
import { batch, batchPublisher, encode, publisher, throwIfNoMessage, toBytes } from "#host";

import { toWholeMilliseconds } from "./pumphouse.js";

const toText = (value) => (value == null ? null : String(value).toWellFormed());

/** @type {typeof import("pumphouse").publish} */
export function publish(destination, body, { causedBy, headers, contentType, orderingKey, delay, ...others } = {}) {
  throwIfNoMessage("publish()");
  const [unknown] = Object.keys(others);
  if (unknown)
    throw new TypeError(
      `publish() has no option "${unknown}"; expected causedBy, headers, contentType, orderingKey or delay`,
    );

  const isBytes = ArrayBuffer.isView(body) || body instanceof ArrayBuffer;
  const isJson = !isBytes && typeof body !== "string";
  const message = {
    body: isBytes ? toBytes(body) : encode(isJson ? toJson(body) : body),
    headers: toPairs(headers ?? []),
    contentType: toText(contentType ?? (isJson ? "application/json" : null)),
    orderingKey: toText(orderingKey),
    delay: delay == null ? null : toWholeMilliseconds(delay, "the option delay"),
  };

  const name = String(destination).toWellFormed();
  try {
    if (causedBy == null) publisher.publish(name, message);
    else batchPublisher.publish(findPosition(causedBy), name, message);
  } catch (error) {
    throw typeof error.payload === "string" ? new Error(error.payload) : error;
  }
}

function findPosition(message) {
  const position = batch.messages.indexOf(message);
  if (position < 0) throw new TypeError("the option causedBy must be one of the messages that this call has got");
  return position;
}

function toJson(body) {
  // Refuse objects such as a promise, a Map or a Blob, which JSON would silently turn into `{}`.
  const kind = body?.toJSON ? undefined : body?.[Symbol.toStringTag];
  const json = kind ? undefined : JSON.stringify(body);
  if (json === undefined)
    throw new TypeError(`publish() takes text, bytes or a value for JSON as the body, not ${kind ?? typeof body}`);
  return json;
}

/** Headers reach the host as text, so one more header names the types of numbers and lists. */
function toPairs(headers) {
  const pairs = [];
  const types = [];
  for (const [key, value] of Symbol.iterator in headers ? headers : Object.entries(headers)) {
    if (value == null) continue;
    const name = String(key).toWellFormed();
    const isList = Array.isArray(value);
    const text = isList ? JSON.stringify(value) : toText(value);
    const isNested = isList && value.some((item) => item !== null && typeof item === "object");
    if (text === "[object Object]" || ArrayBuffer.isView(value) || isNested)
      throw new TypeError(`the header "${name}" must be text, a number or a list of those`);

    if (isList) types.push([name, "String.Array"]);
    else if (typeof value === "bigint" || Number.isFinite(value)) types.push([name, "Number"]);
    pairs.push([name, text]);
  }
  if (types.length > 0) pairs.push(["pumphouse-new-types", JSON.stringify(Object.fromEntries(types))]);
  return pairs;
}
