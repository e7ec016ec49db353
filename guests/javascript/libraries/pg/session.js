// Lets pg's clients take turns in the one transaction of a handler's call.
//
// The host has the rules for transactions and savepoints (wit/internal/sql.wit). It can't undo one client's changes
// after another client has made some. So while a client has a transaction, the statements of the others wait here, as
// if they had come a little later.
import { openResources } from "../../engine/event-loop.js";
import { execute, statusOf } from "./statement.js";

const BEGIN = /^\s*(begin|start)\b/i;

let current;

/** Returns the session of the current call, and creates it at its first use. */
export const currentSession = () => (current ??= new Session());

class Session {
  /** The connections that have a transaction. */
  #open = new Set();
  /** The other connections' actions, oldest first. */
  #waiting = [];
  #hasReleasedChanges = false;

  constructor() {
    openResources.add(this);
  }

  /** Runs a connection's statements when it is that connection's turn. Returns a promise for their results. */
  query(connection, text, parameters, isScript) {
    return this.#schedule(connection, () => execute(connection, text, parameters, isScript), BEGIN.test(text));
  }

  /** Whether the connection has an open transaction, or waits for another one's transaction to end. */
  isBusy(connection) {
    return this.#open.has(connection) || this.#waiting.some((task) => task.connection === connection);
  }

  /** Rolls back the connection's transaction, as closing it does. */
  disconnect(connection) {
    return this.#rollBack(connection, () => console.warn("client closed without COMMIT; its changes are rolled back"));
  }

  /** With pg, a client that returns to its pool leaves its transaction to the next user. So here, an ack fails. */
  release(connection) {
    return this.#rollBack(connection, () => (this.#hasReleasedChanges = true));
  }

  #rollBack(connection, onChanges) {
    if (!this.isBusy(connection)) return Promise.resolve();

    return this.#schedule(connection, () => {
      const [{ rowCount }] = execute(connection, "ROLLBACK", [], false);
      if (rowCount > 0) onChanges();
    });
  }

  /**
   * Runs a waiting action, and returns whether there was one. The event loop calls this when nothing else can happen,
   * because the open transaction then waits for an action. That is rarely a BEGIN, so other connections go first.
   */
  stopWaiting() {
    const beginning = new Set(this.#waiting.filter((task) => task.isBegin).map((task) => task.connection));
    const at = this.#waiting.findIndex(({ connection }) => !beginning.has(connection));
    const [task] = this.#waiting.splice(Math.max(at, 0), 1);
    this.#runFrom(task);
    return task !== undefined;
  }

  /** Called before an ack. Even a transaction without changes may be waiting for more statements. */
  checkAck() {
    if (this.#open.size > 0)
      throw new Error(
        "the handler answered inside a transaction, so it is rolled back; is a COMMIT or an `await` missing?",
      );
    if (this.#hasReleasedChanges)
      throw new Error("a client was released with uncommitted changes, so they are rolled back; is a COMMIT missing?");
  }

  close() {
    openResources.delete(this);
    current = undefined;
  }

  #mayRun(connection) {
    return this.#open.size === 0 || this.#open.has(connection);
  }

  #schedule(connection, action, isBegin = false) {
    return new Promise((resolve, reject) => {
      const task = { connection, action, isBegin, resolve, reject };
      if (this.#mayRun(connection)) this.#runFrom(task);
      else this.#waiting.push(task);
    });
  }

  /** If the first task ends a transaction, the waiting ones run after it. */
  #runFrom(first) {
    for (let task = first; task; task = this.#takeNext()) {
      try {
        task.resolve(task.action());
      } catch (error) {
        task.reject(error);
      }
      if (statusOf(task.connection) === "I") this.#open.delete(task.connection);
      else this.#open.add(task.connection);
    }
  }

  #takeNext() {
    const at = this.#waiting.findIndex(({ connection }) => this.#mayRun(connection));
    return at < 0 ? undefined : this.#waiting.splice(at, 1)[0];
  }
}
