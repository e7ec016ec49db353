// Replaces the package pg, which needs sockets. Libraries that build on it, such as Kysely and Drizzle, run unchanged.
//
// The Pumphouse host owns the connection, so all pools and clients use the handler's database, whatever address they
// were given. A statement goes through session.js to statement.js. parameters.js and types.js convert the values.
import { isLoading, throwIfNoMessage } from "../../engine/owners.js";
import EventEmitter from "../../platform/node/events.js";
import { createConnection } from "./connection.js";
import { defineMissing, warnMissing } from "./missing.js";
import { toParameter } from "./parameters.js";
import { currentSession } from "./session.js";
import { statusOf, toResult } from "./statement.js";
import { TypeOverrides, arrayParser, builtins, getTypeParser, setParseInt8, setTypeParser } from "./types.js";

export { DatabaseError } from "./statement.js";
export { TypeOverrides };

export const types = { arrayParser, builtins, getTypeParser, setTypeParser };
export const defaults = Object.defineProperty({}, "parseInt8", { set: setParseInt8 });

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

const refuse = (message, callback) => promiseOrCallback(Promise.reject(new Error(message)), callback);

function copyOptions(options) {
  const copy = typeof options === "string" ? { connectionString: options } : { ...options };
  // Make these options non-enumerable, so that code that logs a pool doesn't show them.
  for (const secret of ["password", "ssl"])
    if (secret in copy) Object.defineProperty(copy, secret, { enumerable: false });
  return copy;
}

const HOST_CONNECTS = "the host manages the connections";

/** A statement that reports its result with the events "row", "end" and "error". */
export class Query extends EventEmitter {
  constructor(query, values, callback) {
    super();
    Object.assign(this, typeof query === "string" ? { text: query } : query);
    if (typeof values === "function") this.callback = values;
    else if (values) this.values = values;
    if (callback) this.callback = callback;
  }
}

function emitResults(query, error, results) {
  if (error) return query.callback ? query.callback(error) : query.emit("error", error);

  for (const result of [results].flat()) for (const row of result.rows) query.emit("row", row, result);
  query.callback?.(null, results);
  query.emit("end", results);
}

/** `resetClient(client, isConnected)` makes a pool's client like a new one, by forgetting its `SET` statements. */
let resetClient;
/** Returns what the host knows as a client's connection. A pool may also have clients of another class. */
let connectionOf;

export class Client extends EventEmitter {
  static Query = Query;

  #types;
  #connection;
  /** The text of each statement that has a name. */
  #named = new Map();
  #emitter;
  #drainTimer;
  #isConnected = false;
  /** Whether `end` was called. The name is pg's, because other packages' pools read this field. */
  _ending = false;

  static {
    resetClient = (client, isConnected) => {
      client.#connection.settings = "";
      client.#isConnected = isConnected;
    };
    connectionOf = (client) => (#connection in client ? client.#connection : undefined);
  }

  constructor(ownOptions) {
    super();
    const options = { ...defaults, ...copyOptions(ownOptions) };
    this.#types = new TypeOverrides(options.types ?? types);
    this.#connection = createConnection(options);

    if (options.idle_in_transaction_session_timeout)
      warnMissing("idle_in_transaction_session_timeout", "set `limits.deadline`");
    if (options.Promise && options.Promise !== Promise) warnMissing("the option Promise", "remove it");
  }

  /** An emitter that never emits. Sequelize listens here for the server's version, and falls back to a query for it. */
  get connection() {
    return (this.#emitter ??= new EventEmitter());
  }

  connect(callback) {
    if (this.#isConnected) return refuse("Client has already been connected. You cannot reuse a client.", callback);
    this.#isConnected = true;
    const connected = Promise.resolve(this);
    connected.then(() => this.emit("connect"));
    return promiseOrCallback(connected, callback);
  }

  query(query, values, callback) {
    if (query == null) throw new TypeError("Client was passed a null or undefined query");
    if (typeof values === "function") return this.query(query, undefined, values);
    if (typeof query.submit === "function")
      throw new TypeError("cursors and streams aren't supported; use LIMIT, or DECLARE and FETCH");
    callback ??= query.callback;
    if (callback && typeof callback !== "function") throw new TypeError("callback is not a function");

    const results = this.#query(typeof query === "string" ? { text: query } : query, values);
    if (!(query instanceof Query)) return promiseOrCallback(results, callback);

    query.callback ??= callback;
    promiseOrCallback(results, (error, value) => emitResults(query, error, value));
    return query;
  }

  async #query(query, values) {
    throwIfNoMessage("query()");
    if (this._ending) throw new Error("Client was closed and is not queryable");
    const text = query.name ? this.#findNamed(query) : query.text;
    values ??= query.values ?? [];
    if (typeof text !== "string" || !Array.isArray(values))
      throw new TypeError("query() takes a statement and an array of values");
    if (query.query_timeout) warnMissing("a single query's query_timeout", "set it for the client");
    if (this.listenerCount("notice") > 0 || this.listenerCount("notification") > 0)
      warnMissing("listening for notices or notifications", "return rows instead");

    // As in pg, a prepared statement can't be a script.
    const isPrepared = values.length > 0 || query.name || query.rows || query.queryMode === "extended";
    const convert = (result) => toResult(result, query.types ?? this.#types, query.rowMode);
    try {
      const parameters = Array.from(values, toParameter);
      const results = await currentSession().query(this.#connection, text, parameters, !isPrepared);
      return results.length > 1 ? results.map(convert) : convert(results[0] ?? {});
    } finally {
      if (this.listenerCount("drain") > 0) this.#scheduleDrain();
    }
  }

  /** Emits "drain" a little later, because the query's callback must run first, and may start another query. */
  #scheduleDrain() {
    this.#drainTimer?.close();
    this.#drainTimer = setImmediate(() => this.emit("drain"));
  }

  /**
   * Returns the text of a named statement. Callers need to pass the text only the first time that they use the name.
   */
  #findNamed({ name, text }) {
    if (text !== undefined) this.#named.set(name, text);
    return this.#named.get(name);
  }

  end(callback) {
    this._ending = true;
    const ended = currentSession().disconnect(this.#connection);
    return promiseOrCallback(
      ended.then(() => void this.emit("end")),
      callback,
    );
  }

  getTransactionStatus() {
    return statusOf(this.#connection);
  }

  getTypeParser(oid, format) {
    return this.#types.getTypeParser(oid, format);
  }

  setTypeParser(oid, format, parse) {
    this.#types.setTypeParser(oid, format, parse);
  }
}
Object.assign(Client.prototype, { escapeIdentifier, escapeLiteral, ref() {}, unref() {} });
defineMissing(Client.prototype, "client", ["host", "port", "user", "database", "processID"], HOST_CONNECTS);

const ownConnect = Client.prototype.connect;

const IGNORED_POOL_OPTIONS = [
  "connectionTimeoutMillis",
  "idleTimeoutMillis",
  "log",
  "maxLifetimeSeconds",
  "maxUses",
  "min",
];
const DEFAULT_MAX_CLIENTS = 10;
const POOL_HAS_ENDED = "Cannot use a pool after calling end on the pool";

/**
 * A pool whose clients all share the call's one connection, so it doesn't limit the number of clients or close idle
 * ones. In each call of the handler, a reused client behaves like a new one.
 */
export class Pool extends EventEmitter {
  /**
   * The idle clients. `query` always uses the first, so that it continues a transaction that an earlier `query` began.
   */
  #idle = [];
  /**
   * Maps each client to `{ session, hooks }`: the call's session that it was prepared for, and the promise of
   * `#runHooks`.
   */
  #preparations = new WeakMap();
  /** The clients that `connect` has handed out, each with its session. */
  #acquired = new Map();
  #Client;

  totalCount = 0;
  waitingCount = 0;
  expiredCount = 0;
  ending = false;
  ended = false;

  constructor(options, OwnClient) {
    super();
    this.options = copyOptions(options);
    this.options.max ||= this.options.poolSize || DEFAULT_MAX_CLIENTS;
    this.#Client = this.options.Client ?? OwnClient ?? Client;
  }

  get idleCount() {
    return this.#idle.length;
  }

  #createClient() {
    this.totalCount++;
    if (this.totalCount > this.options.max) warnMissing("a pool's max", "all clients share the call's connection");
    const ignored = IGNORED_POOL_OPTIONS.filter((name) => this.options[name]);
    if (ignored.length > 0) warnMissing(`setting a pool's ${ignored.join(" or ")}`, HOST_CONNECTS);
    return new this.#Client(this.options);
  }

  #remove(client) {
    this.#idle = this.#idle.filter((other) => other !== client);
    this.#acquired.delete(client);
    this.totalCount--;
    client.end(() => this.emit("remove", client));
  }

  /**
   * Runs the pool's hooks for a new connection, such as `onConnect`. Their effects, such as a temporary table, end with
   * the handler's call, so each call repeats them. Returns a promise if the caller must wait.
   */
  #prepare(client) {
    const hasHooks = client.connect !== ownConnect || this.options.onConnect || this.options.verify;
    if (isLoading()) {
      if (hasHooks || this.listenerCount("connect") > 0)
        warnMissing("running a pool's hooks while modules load", "call connect() in the handler's function");
      return undefined;
    }
    const previous = this.#preparations.get(client);
    if (previous?.session === currentSession()) return previous.hooks;

    const preparation = { session: currentSession() };
    this.#preparations.set(client, preparation);
    if (client instanceof Client) resetClient(client, !hasHooks);
    if (hasHooks) preparation.hooks = this.#runHooks(client);
    else this.emit("connect", client);
    return preparation.hooks;
  }

  async #runHooks(client) {
    const { onConnect, verify } = this.options;
    try {
      await new Promise((resolve, reject) => client.connect((error) => (error ? reject(error) : resolve())));
      await onConnect?.(client);
      this.emit("connect", client);
      const error = verify && (await new Promise((resolve) => verify(client, resolve)));
      if (error) throw error;
    } catch (error) {
      this.#remove(client);
      throw error;
    }
  }

  connect(callback) {
    const done = callback && ((error, client) => callback(error ?? undefined, client, client?.release ?? (() => {})));
    return promiseOrCallback(this.#acquire(), done);
  }

  async #acquire() {
    if (this.ending) throw new Error(POOL_HAS_ENDED);
    const at = this.#idle.findLastIndex((client) => !client._ending && !currentSession().isBusy(connectionOf(client)));
    const client = at < 0 ? this.#createClient() : this.#idle.splice(at, 1)[0];
    this.#acquired.set(client, currentSession());
    await this.#prepare(client);

    let isReleased = false;
    client.release = (error) => {
      if (isReleased) throw new Error("Release called on client which has already been released to the pool.");
      isReleased = true;
      this.emit("release", error, client);
      if (error || this.ending || client._ending) return this.#remove(client);
      this.#acquired.delete(client);
      currentSession().release(connectionOf(client));
      this.#idle.push(client);
    };
    this.emit("acquire", client);
    return client;
  }

  query(query, values, callback) {
    if (typeof values === "function") return this.query(query, undefined, values);
    if (this.ending) return refuse(POOL_HAS_ENDED, callback);
    if (this.#idle[0]?._ending) this.#remove(this.#idle[0]);
    const client = (this.#idle[0] ??= this.#createClient());
    const hooks = this.#prepare(client);
    if (hooks || this.listenerCount("acquire") > 0 || this.listenerCount("release") > 0)
      return promiseOrCallback(this.#queryWithEvents(client, hooks, query, values), callback);
    return client.query(query, values, callback);
  }

  async #queryWithEvents(client, hooks, query, values) {
    await hooks;
    this.emit("acquire", client);
    const [error, result] = await new Promise((resolve) => client.query(query, values, (...all) => resolve(all)));
    this.emit("release", error ?? undefined, client);
    if (error) throw error;
    return result;
  }

  end(callback) {
    if (this.ending) return refuse("Called end on pool more than once", callback);
    this.ending = true;
    return promiseOrCallback(this.#end(), callback);
  }

  async #end() {
    const idle = this.#idle.splice(0);
    // Wait for the clients' hooks first, because earlier statements may still be queued behind them.
    const preparations = idle.map((client) => this.#preparations.get(client));
    await Promise.allSettled(preparations.map((found) => found?.session === currentSession() && found.hooks));
    await Promise.all(idle.map((client) => currentSession().disconnect(connectionOf(client))));
    for (const client of idle) if (!client._ending) this.#remove(client);

    // Wait only for the clients that were acquired in this call. One from an earlier call may never be released.
    while (this.ending && this.#acquired.values().some((session) => session === currentSession()))
      await new Promise((resolve) => this.once("remove", resolve));
    this.ended = this.ending;
  }
}
