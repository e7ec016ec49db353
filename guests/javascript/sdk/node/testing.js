// The module "pumphouse/testing", which calls a handler's function in a unit test. testing.d.ts documents it.
import { Message } from "../message.js";
import { forAll, isOutcome } from "../outcomes.js";
import { DeliveryError, Unacceptable } from "../pumphouse.js";
import { calls, decode, encode, toBytes } from "./host.js";

const DEFAULTS = { source: "test", deliveryCount: 0, contentType: null, orderingKey: null };

export function createMessage({ body = "", headers = [], ...fields } = {}) {
  const isBytes = ArrayBuffer.isView(body);
  return new Message({
    ...DEFAULTS,
    id: "test-1",
    ...fields,
    headers: Array.isArray(headers) ? [...headers] : Object.entries(headers),
    body: isBytes ? toBytes(body) : encode(typeof body === "string" ? body : JSON.stringify(body)),
  });
}

export async function answer(handle, fields) {
  const [only] = await answerBatch(async ([message]) => checkOutcome(await handle(message)), [fields]);
  return only;
}

export async function answerBatch(handleBatch, allFields) {
  const messages = Object.freeze(allFields.map((fields, at) => createMessage({ id: `test-${at + 1}`, ...fields })));
  const call = { messages, published: [] };

  let outcomes;
  try {
    const result = await calls.run(call, handleBatch, messages);
    outcomes = Array.isArray(result) ? Array.from(result, checkOutcome) : forAll(checkOutcome(result), messages.length);
  } catch (error) {
    outcomes = [toRejection(error, messages.length)];
  }
  if (outcomes.length !== messages.length)
    throw new TypeError(`the handler returned ${outcomes.length} outcomes for ${messages.length} messages`);
  return outcomes.map((outcome, position) => describe(outcome, position, call));
}

function checkOutcome(value) {
  if (isOutcome(value)) return value;
  throw new TypeError("the handler must return ack(), defer() or reject()");
}

/** Throws the error again, unless it rejects a single message. */
function toRejection(error, count) {
  const isRejection = error instanceof Unacceptable || error instanceof DeliveryError;
  if (!isRejection || count > 1) throw error;
  const reason = error instanceof Unacceptable ? "unacceptable" : "delivery-error";
  return { tag: "reject", val: { reason, description: error.message } };
}

function describe({ tag, val }, position, call) {
  const published = tag === "ack" ? call.published.filter(({ cause }) => cause === position) : [];
  return {
    outcome: tag,
    ...(tag === "reject" && val),
    ...(tag === "defer" && val !== null && { delay: Number(val) }),
    ...(call.hold !== undefined && { hold: Number(call.hold) }),
    published: published.map(({ destination, body, headers, contentType, orderingKey, delay }) => ({
      destination,
      body: decode(body, true) ?? body,
      headers: Object.fromEntries(headers.filter(([name]) => !name.startsWith("pumphouse-"))),
      contentType,
      orderingKey,
      delay: delay === null ? null : Number(delay),
    })),
  };
}
