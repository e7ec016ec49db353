/** Throw this to reject the message because it is invalid. */
export class Unacceptable extends Error {}
/** Throw this to reject the message because handling it failed and another try won't help. */
export class DeliveryError extends Error {}

/** The handler's answer. Create one with `ack`, `defer` or `reject`. */
export type Outcome =
  | { tag: "ack" }
  | { tag: "defer"; val: number | null }
  | { tag: "reject"; val: { reason: "unacceptable" | "delivery-error" | "none"; description: string } };

/** Success: the message is removed. */
export function ack(): Outcome;
/** Try again later: after this many milliseconds, or after the subscription's `retry` delay. */
export function defer(milliseconds?: number | null): Outcome;
/** Give up without a reason. */
export function reject(description: string): Outcome;

/** The fields of a message. In tests, set only those that you need. */
export interface Fields {
  id: string;
  source: string;
  deliveryCount: number;
  headers: [string, string][];
  contentType: string | null;
  orderingKey: string | null;
  publishedAt: number | null;
  body: Uint8Array | string;
}

/** A message, as the broker delivered it this time. */
export class Message {
  constructor(fields?: Partial<Fields>);
  /** The broker's ID. It stays the same when the message is delivered again. */
  readonly id: string;
  /** The queue or subscription, by its name in the configuration. */
  readonly source: string;
  /** How often the message was delivered before: 0 the first time. */
  readonly deliveryCount: number;
  /** Pairs of name and value. */
  readonly headers: [string, string][];
  readonly contentType: string | null;
  readonly orderingKey: string | null;
  /** Milliseconds since 1970 (UTC). */
  readonly publishedAt: number | null;
  readonly body: Uint8Array;
  /** Returns the first header with this name. */
  header(name: string): string | undefined;
  /** Returns the body as text. Throws `Unacceptable` if it isn't UTF-8. */
  text(): string;
  /** Parses the body as JSON. Throws `Unacceptable` if it isn't JSON. */
  json(): unknown;
}

/**
 * Makes a function the component's handler: `export const incomingHandler = handler(handle)`.
 *
 * Any exception other than `Unacceptable` and `DeliveryError` counts as temporary: the message is tried again later.
 */
export function handler(handle: (message: Message) => Outcome): { handle(fields: Partial<Fields>): Outcome };
