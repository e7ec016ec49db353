declare module "pumphouse" {
  /** Throw this to reject the message because it is invalid. */
  export class Unacceptable extends Error {}
  /** Throw this to reject the message because handling it failed and another try won't help. */
  export class DeliveryError extends Error {}

  /** The handler's answer. Create one with `ack`, `defer` or `reject`. */
  export type Outcome =
    | { tag: "ack" }
    | { tag: "defer"; val: bigint | null }
    | { tag: "reject"; val: { reason: "unacceptable" | "delivery-error" | "none"; description: string } };

  /** Success: the message is removed. */
  export function ack(): Outcome;
  /** Try again later: after this many milliseconds, or after the subscription's `retry` delay. */
  export function defer(milliseconds?: number | null): Outcome;
  /** Give up without a reason. */
  export function reject(description: string): Outcome;

  /** A message, as the broker delivered it this time. */
  export interface Message {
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

  /** Returns a secret of `grants.secrets`. Throws if there is none. */
  export function secret(name: string): string;
  /** Returns a setting of `grants.config`, or the fallback. Throws if there is neither. */
  export function setting(name: string, fallback?: string): string;

  /**
   * Asks the subscription to start no calls for this long, at most 10 minutes. The hold begins when `handle` returns.
   *
   * Then return `defer()`. The handler gets the message again after the hold, and that doesn't count towards
   * `max_deliveries`.
   */
  export function hold(milliseconds: number): void;
}
