// The answers, settings and secrets that a handler imports from "pumphouse". pumphouse.d.ts documents them.
import { secrets, settings, subscription, throwIfBuilding } from "#host";

export class Unacceptable extends Error {}
export class DeliveryError extends Error {}

/** @type {typeof import("pumphouse").ack} */
export const ack = () => ({ tag: "ack" });

/** @type {typeof import("pumphouse").defer} */
export function defer(milliseconds = null) {
  return { tag: "defer", val: milliseconds === null ? null : toWholeMilliseconds(milliseconds, "defer()") };
}

export function hold(milliseconds) {
  throwIfBuilding();
  subscription.hold(toWholeMilliseconds(milliseconds, "hold()"));
}

/** Checks a number of milliseconds, and rounds it up to the host's integer. `caller` is for the error. */
export function toWholeMilliseconds(milliseconds, caller) {
  if (typeof milliseconds !== "number" || !(milliseconds >= 0)) {
    throw new TypeError(`${caller} takes a number of milliseconds, 0 or more`);
  }
  return BigInt(Math.min(Math.ceil(milliseconds), Number.MAX_SAFE_INTEGER));
}

/** @type {typeof import("pumphouse").reject} */
export function reject(description = "") {
  return { tag: "reject", val: { reason: "none", description: String(description).toWellFormed() } };
}

export function secret(key) {
  throwIfBuilding();
  const value = secrets.get(String(key).toWellFormed());
  return value ?? missing(`secret "${key}"`);
}

export function setting(key, fallback) {
  throwIfBuilding();
  const value = settings.get(String(key).toWellFormed()) ?? fallback;
  return value === undefined ? missing(`setting "${key}"`) : value;
}

// The error needs no advice, because the host adds that.
function missing(what) {
  throw new Error(`no ${what}`);
}
