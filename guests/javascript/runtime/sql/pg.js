// Replaces the package pg, which needs sockets. Libraries that build on it, such as Kysely and Drizzle, run unchanged.
//
// The host has the connection, so all pools and clients use the handler's database, whatever their options say. A
// statement goes through session.js to statement.js. parameters.js and types.js convert the values.
import EventEmitter from "../../node/events.js";
import { isLoading, throwIfLoading } from "../event-loop.js";
import { toParameter } from "./parameters.js";
import { currentSession } from "./session.js";
import { toResult } from "./statement.js";
import { builtins, getTypeParser, setTypeParser } from "./types.js";

export { DatabaseError } from "./statement.js";

export const types = { builtins, getTypeParser, setTypeParser };
export const defaults = {};

export const escapeIdentifier = (name) => `"${name.replaceAll('"', '""')}"`;

export function escapeLiteral(text) {
  // Doubles quotes and backslashes. In a literal that starts with E, two backslashes always mean one.
  const quoted = `'${text.replace(/['\\]/g, "$&$&")}'`;
  return text.includes("\\") ? ` E${quoted}` : quoted;
}

/** Each method of pg returns a promise, unless it gets a callback. */
function promiseOrCallback(promise, callback) {
  if (typeof callback !== "function") return promise;
  promise.then((value) => callback(null, value), callback);
}

export class Client extends EventEmitter {
  #types;

  constructor(options) {
    super();
    this.#types = options?.types ?? types;
  }

  connect(callback) {
    return promiseOrCallback(Promise.resolve(this), callback);
  }

  query(query, values, callback) {
    if (typeof values === "function") return this.query(query, undefined, values);
    if (typeof query?.submit === "function")
      throw new TypeError("cursors and streams aren't supported; use LIMIT, or DECLARE and FETCH");
    return promiseOrCallback(this.#query(typeof query === "string" ? { text: query } : query, values), callback);
  }

  async #query(query, values) {
    throwIfLoading("query()");
    values ??= query?.values ?? [];
    if (typeof query?.text !== "string" || !Array.isArray(values))
      throw new TypeError("query() takes a statement and an array of values");

    const result = await currentSession().query(this, query.text, Array.from(values, toParameter));
    return toResult(result, query.types ?? this.#types, query.rowMode);
  }

  end(callback) {
    return promiseOrCallback(
      currentSession()
        .disconnect(this)
        .then(() => {}),
      callback,
    );
  }
}

export class Pool extends EventEmitter {
  /** Runs the statements of `query`. */
  #client;
  #session;

  constructor(options) {
    super();
    this.options = typeof options === "object" ? { ...options } : {};
    this.#client = this.#createClient();
  }

  #createClient() {
    const client = new Client(this.options);
    return Object.assign(client, { release: () => void client.end() });
  }

  /**
   * Emits "connect" once in each call. Listeners prepare a connection, for example with `SET search_path`. That lasts
   * only for one call, so emitting it once per pool would leave later calls unprepared.
   */
  #emitConnect(client) {
    if (isLoading() || this.#session === currentSession()) return;
    this.#session = currentSession();
    this.emit("connect", client);
  }

  connect(callback) {
    const client = this.#createClient();
    this.#emitConnect(client);
    return promiseOrCallback(Promise.resolve(client), callback && ((error) => callback(error, client, client.release)));
  }

  query(query, values, callback) {
    this.#emitConnect(this.#client);
    return this.#client.query(query, values, callback);
  }

  /** The pool stays usable, because the instance may get further messages. */
  end(callback) {
    return this.#client.end(callback);
  }
}
