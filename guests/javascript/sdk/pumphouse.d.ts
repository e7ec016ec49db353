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
  /**
   * Give up on the message. The outcome's `reason` is "none". To classify the rejection, throw `Unacceptable` or
   * `DeliveryError` instead.
   */
  export function reject(description: string): Outcome;

  /**
   * The answer of `handleBatch(messages)`: one outcome for all messages, or a list with one for each, in their order.
   *
   * If the function throws, or returns one `reject()` for several messages, it is called again with each message alone.
   */
  export type BatchOutcome = Outcome | readonly Outcome[];

  /** A message, as the broker delivered it this time. */
  export interface Message {
    /** The broker's ID. It stays the same when the message is delivered again. */
    readonly id: string;
    /** The queue or subscription, by its name in the configuration. */
    readonly source: string;
    /** How often the message was delivered before: 0 the first time. */
    readonly deliveryCount: number;
    /**
     * Pairs of name and value. `headers.type` is the same as `header("type")`, unless the name is a number or a member
     * of arrays, such as "length".
     */
    readonly headers: [string, string][] & { readonly [name: string]: string | undefined };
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
  /** Returns a setting of `grants.settings`, or the fallback. Throws if there is neither. */
  export function setting(name: string, fallback?: string): string;

  /**
   * Asks the subscription to start no calls for this long, at most 10 minutes. The hold begins when `handle` returns.
   *
   * After calling this, return `defer()`. The handler gets the message again after the hold, and that delivery doesn't
   * count towards `max_deliveries`.
   */
  export function hold(milliseconds: number): void;

  export type HeaderValue = string | number | bigint | readonly (string | number | boolean | null)[];

  export interface PublishOptions {
    /**
     * The message that has caused the new one, or its record in a Lambda event. It is required in a batch, where the
     * new message is sent only if its cause is acknowledged.
     */
    causedBy?: Message | { readonly messageId: string };
    /**
     * An object, or pairs such as `message.headers`. A header without a value is left out.
     * Numbers and lists keep their types on SQS and SNS. Elsewhere they become text, a list as JSON.
     */
    headers?: Record<string, HeaderValue | null | undefined> | Iterable<readonly [string, HeaderValue]>;
    /** The default is `application/json` if the body is converted to JSON, and none otherwise. */
    contentType?: string | null;
    /** The default is the key of the current message. */
    orderingKey?: string | null;
    /** In milliseconds. Not every destination can delay a message. */
    delay?: number | null;
  }

  /**
   * Publishes to a destination of `grants.publish`. The message is sent only if the handler answers `ack`.
   *
   * Text and bytes are sent as they are, and other values as JSON. Throws if the destination isn't granted or would
   * refuse the message.
   */
  export function publish(destination: string, body: unknown, options?: PublishOptions): void;

  /**
   * The database of `grants.database`, as a pool of the package pg. All statements of a call are in one transaction,
   * which is committed if the handler answers `ack`, unless `grants.database.transactions` is "manual".
   */
  export const sql: Pool;

  export interface Pool {
    /** Runs one statement, in which `$1`, `$2` and so on stand for the values. Fails with a `DatabaseError`. */
    query<Row = any>(query: string | Query, values?: readonly unknown[]): Promise<QueryResult<Row>>;
    /** Returns a client. Between its `BEGIN` and its `COMMIT` or `ROLLBACK`, the statements of other clients wait. */
    connect(): Promise<PoolClient>;
    /** Needn't be called. The pool stays usable afterwards. */
    end(): Promise<void>;
    readonly options: object;
  }

  export interface PoolClient {
    query<Row = any>(query: string | Query, values?: readonly unknown[]): Promise<QueryResult<Row>>;
    /** Throws, because cursors aren't supported. Kysely's types need this form. */
    query(cursor: { read: unknown }): never;
    /** Rolls back the client's transaction, if it's still open. */
    release(): void;
  }

  export interface Query {
    text: string;
    values?: readonly unknown[];
    /** Returns each row as an array instead of an object. */
    rowMode?: "array";
    /** Replaces the conversion of results. It's called with the OID of each column's type. */
    types?: { getTypeParser(oid: number): (text: string) => unknown };
  }

  export interface QueryResult<Row = any> {
    rows: Row[];
    /** How many rows the statement returned or changed. As in pg, it is null for a statement such as `CREATE`. */
    rowCount: number;
    /**
     * The kind of statement, such as `SELECT`. It's a string, but typed `any` because Kysely's types allow only a few.
     */
    command: any;
    fields: { name: string; dataTypeID: number }[];
  }

  /** The server or the host refused a statement. To use `instanceof`, import this class from "pg". */
  export interface DatabaseError extends Error {
    /** The SQLSTATE, such as `23505`. */
    code: string;
    detail?: string;
    hint?: string;
    /** The name of the violated constraint. */
    constraint?: string;
  }
}
