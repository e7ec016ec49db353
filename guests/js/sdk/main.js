// Connects the function `handle` to the host.
import "./globals.js";

import { DeliveryError, Unacceptable } from "../pumphouse.js";
import { describeError } from "./console.js";
import { run } from "./event-loop.js";
import { Message } from "./message.js";

export function answer(handle, fields) {
  try {
    const outcome = run(handle, new Message(fields));
    const tag = outcome?.tag;
    if (tag === "ack" || tag === "defer" || tag === "reject") return outcome;
    throw new TypeError("handle() must return ack(), defer() or reject()");
  } catch (error) {
    if (error instanceof Unacceptable) return rejection("unacceptable", error);
    if (error instanceof DeliveryError) return rejection("delivery-error", error);
    throw describeError(error); // the host receives a thrown string as the error
  }
}

function rejection(reason, error) {
  return { tag: "reject", val: { reason, description: error.message.toWellFormed() } };
}
