// Calls a function that was written for Pumphouse: `handle(message)`.
import { Message } from "../sdk/message.js";

/** `wait` runs the event loop until a promise has its value. */
export function callHandle(handler, fields, wait) {
  const outcome = wait(handler(new Message(fields)));
  const tag = outcome?.tag;
  if (tag === "ack" || tag === "defer" || tag === "reject") return outcome;
  throw new TypeError("handle() must return ack(), defer() or reject()");
}
