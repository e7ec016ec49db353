import type { BatchOutcome, Message, Outcome } from "pumphouse";

/** Describes a message. A body that is neither text nor bytes becomes JSON. */
export interface MessageFields extends Partial<
  Pick<Message, "id" | "source" | "deliveryCount" | "contentType" | "orderingKey" | "publishedAt">
> {
  body?: unknown;
  headers?: Record<string, string> | [string, string][];
}

/** What a host would do with one message. Times are in milliseconds. */
export interface Answer {
  outcome: "ack" | "defer" | "reject";
  /** Of a rejection. */
  reason?: "unacceptable" | "delivery-error" | "none";
  /** Of a rejection. */
  description?: string;
  /** The argument of `defer`. */
  delay?: number;
  /** The argument of `hold`. */
  hold?: number;
  /** Empty unless the outcome is "ack". */
  published: Published[];
}

export interface Published {
  destination: string;
  /** Bytes only if it isn't UTF-8. */
  body: string | Uint8Array;
  headers: Record<string, string>;
  contentType: string | null;
  orderingKey: string | null;
  delay: number | null;
}

/** Returns a message, for a function that your handler passes it to. */
export function createMessage(fields?: MessageFields): Message;

/** Calls `handle`. Turns `Unacceptable` and `DeliveryError` into rejections, and throws all other errors. */
export function answer(
  handle: (message: Message) => Outcome | Promise<Outcome>,
  fields?: MessageFields,
): Promise<Answer>;

/** Calls `handleBatch`, and returns an answer for each message. With several messages, every error is thrown. */
export function answerBatch(
  handleBatch: (messages: readonly Message[]) => BatchOutcome | Promise<BatchOutcome>,
  allFields: MessageFields[],
): Promise<Answer[]>;
