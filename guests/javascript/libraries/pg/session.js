// Lets several pg clients share the one transaction of a handler's call.
//
// The host runs all statements of a call in one transaction, and commits that if the handler acknowledges. So a
// client's BEGIN, COMMIT and ROLLBACK must not reach the server. We imitate them with a savepoint.
//
// Rolling back to a savepoint undoes everything that ran since, whichever client ran it. So while one client has a
// transaction, the statements of the others wait.
//
// With `grants.database.transactions = "manual"`, BEGIN, COMMIT and ROLLBACK do reach the server. Other clients must
// still wait for an open transaction, because the call has only one connection.
import { openResources } from "../../engine/event-loop.js";
import { ActiveSettings } from "./settings.js";
import { createError, execute, reportCommit, transactionStatus } from "./statement.js";

const SAVEPOINT = "pumphouse_client";

/** The statements that we imitate. Other forms, such as `COMMIT AND CHAIN`, reach the host, which refuses them. */
const BEGIN =
  /^\s*(?:begin(?:\s+work|\s+transaction)?|start\s+transaction)(\s+(?:isolation|read|not|deferrable)\b[a-z,\s]*)?[\s;]*$/i;
const COMMIT = /^\s*(?:commit|end)(?:\s+work|\s+transaction)?[\s;]*$/i;
const ROLLBACK = /^\s*(?:rollback|abort)(?:\s+work|\s+transaction)?[\s;]*$/i;

/**
 * The commands that we count as changing rows. A SELECT may call a function that does so too, but we can't see that.
 */
const CHANGES = new Set(["INSERT", "UPDATE", "DELETE", "MERGE", "CALL"]);

// PostgreSQL's error codes.
const IN_FAILED_TRANSACTION = "25P02";
const ACTIVE_TRANSACTION = "25001";

let current;

/** Returns the session of the current call, and creates it at its first use. */
export const currentSession = () => (current ??= new Session());

class Session {
  /** The client whose transaction is open. */
  #owner;
  /** Whether that transaction has changed rows. */
  #hasChanges = false;
  /** Whether the last statement failed. */
  #hasFailedStatement = false;
  /** The other clients' actions, oldest first. */
  #waiting = [];
  /** The error of a BEGIN inside a transaction, or of a failed rollback. If it is set, the call must not commit. */
  #failure;
  #settings = new ActiveSettings();

  constructor() {
    openResources.add(this);
  }

  /**
   * Runs a client's statements when it is that client's turn. Returns a promise for their results. `settings` is the
   * client's map from settings.js.
   */
  query(client, settings, statements, parameters) {
    return this.#schedule(client, () => {
      if (!this.#owner) this.#settings.restore(settings);
      const results =
        statements.length === 1 ? [this.#run(client, statements[0], parameters)] : this.#runScript(client, statements);
      if (!this.#owner) this.#settings.save(settings);
      return results;
    });
  }

  /**
   * Returns the client's status as PostgreSQL's protocol does: "I" (idle), "T" (in a transaction) or "E" (in a failed
   * transaction).
   */
  statusOf(client) {
    if (this.#owner !== client) return "I";
    return this.#hasFailedStatement ? "E" : "T";
  }

  /** Whether the client has an open transaction, or waits for another client's transaction to end. */
  isBusy(client) {
    return this.#owner === client || this.#waiting.some((task) => task.client === client);
  }

  /** Rolls back the client's transaction, as closing a connection does. */
  disconnect(client) {
    if (!this.isBusy(client)) return Promise.resolve();

    return this.#schedule(client, () => {
      if (this.#owner && this.#hasChanges) console.warn("client closed without COMMIT; its changes are rolled back");
      this.#run(client, "ROLLBACK");
    });
  }

  /**
   * Fails all waiting statements, and returns whether there were any. The event loop calls this when nothing else can
   * happen, because they would then wait forever.
   */
  failWaiting() {
    const message =
      "the statement waits for another client's transaction, which doesn't end; inside a transaction, use its client " +
      "(in Kysely `trx`, not `db`), and end it with COMMIT or ROLLBACK";
    const waiting = this.#waiting.splice(0);
    for (const { reject } of waiting) reject(new Error(message));
    return waiting.length > 0;
  }

  /** Called before an ack. Throws if that would commit changes that the handler hasn't committed, or wanted to undo. */
  checkAck() {
    if (this.#failure) throw this.#failure;
    if (this.#owner)
      throw new Error(
        "the handler answered inside a transaction, so it is rolled back; is a COMMIT or an `await` missing?",
      );
  }

  close() {
    openResources.delete(this);
    current = undefined;
  }

  #mayRun(client) {
    return !this.#owner || this.#owner === client;
  }

  #schedule(client, action) {
    return new Promise((resolve, reject) => {
      const task = { client, action, resolve, reject };
      if (!this.#mayRun(client)) return void this.#waiting.push(task);

      // If this task ends a transaction, the waiting ones run after it.
      for (let next = task; next; next = this.#takeNext()) {
        try {
          next.resolve(next.action());
        } catch (error) {
          next.reject(error);
        }
      }
    });
  }

  #takeNext() {
    const at = this.#waiting.findIndex(({ client }) => this.#mayRun(client));
    return at < 0 ? undefined : this.#waiting.splice(at, 1)[0];
  }

  /**
   * Runs several statements so that they succeed or fail together. Normally the call's transaction ensures that. With
   * manual transactions, we add an implicit BEGIN and COMMIT if no transaction is open.
   */
  #runScript(client, statements) {
    const results = [];
    let isImplicit = false;
    try {
      for (const text of statements) {
        if (!BEGIN.test(text) && transactionStatus() === "idle") {
          this.#run(client, "BEGIN");
          isImplicit = true;
        }
        // If the script has its own BEGIN, the implicit transaction becomes that explicit one, and the script must end
        // it.
        const begin = isImplicit && BEGIN.exec(text);
        if (begin?.[1]) this.#run(client, `SET TRANSACTION ${begin[1]}`);
        results.push(begin ? { command: "BEGIN" } : this.#run(client, text));
        if (begin || !this.#owner) isImplicit = false;
      }
    } catch (error) {
      if (isImplicit) this.#run(client, "ROLLBACK");
      throw error;
    }
    if (isImplicit) this.#run(client, "COMMIT");
    return results;
  }

  #run(client, text, parameters) {
    const begin = BEGIN.exec(text);
    if (begin && this.#owner) {
      const message = "BEGIN inside a transaction; give each concurrent transaction its own client, from connect()";
      throw (this.#failure = createError({ code: ACTIVE_TRANSACTION, message }));
    }

    if (!this.#owner) this.#hasChanges = false;
    const isManual = transactionStatus() !== "per-call";
    this.#hasFailedStatement = true;
    const result = isManual ? this.#send(client, text, parameters) : this.#imitate(client, text, parameters, begin);
    this.#hasFailedStatement = false;
    this.#settings.noteChange(text, parameters, !isManual && this.#owner !== undefined);
    this.#hasChanges ||= CHANGES.has(result.command);

    // After a COMMIT, or a statement outside of a transaction, the program believes that its changes are committed.
    // Unless transactions are manual, the host commits them only on ack. Tell the host, so that it warns if it rolls
    // the call back.
    if (this.#hasChanges && !this.#owner && result.command !== "ROLLBACK") reportCommit();
    return result;
  }

  #send(client, text, parameters) {
    try {
      return execute(text, parameters);
    } finally {
      this.#owner = transactionStatus() === "idle" ? undefined : client;
    }
  }

  #imitate(client, text, parameters, begin) {
    if (begin) return this.#begin(client, begin[1]);
    if (COMMIT.test(text)) return this.#commit();
    if (ROLLBACK.test(text)) return this.#rollBack();
    return this.#execute(text, parameters);
  }

  #execute(text, parameters) {
    try {
      return execute(text, parameters);
    } catch (error) {
      // With the real pg, a failed statement outside of a transaction doesn't affect the next one. Here it fails the
      // call's whole transaction. We replace the server's error, which would mention a transaction that the handler
      // never began.
      if (error.code !== IN_FAILED_TRANSACTION || this.#owner) throw error;
      const message =
        "an earlier statement of this call failed; to go on after an error, put that statement between BEGIN and " +
        'ROLLBACK, or set `grants.database.transactions = "manual"`';
      throw createError({ code: error.code, message });
    }
  }

  #begin(client, modes) {
    this.#execute(`SAVEPOINT ${SAVEPOINT}`);
    this.#owner = client;
    try {
      // Pass the modes on. The server refuses those that can't change in a savepoint, such as the isolation level.
      if (modes) execute(`SET TRANSACTION ${modes}`);
    } catch (error) {
      this.#rollBack();
      if (error.code !== ACTIVE_TRANSACTION) throw error;
      const message = `the call's transaction has begun, and can't change to "${modes.trim()}"; lock rows with FOR UPDATE instead`;
      throw createError({ code: error.code, message });
    }
    return { command: "BEGIN" };
  }

  #commit() {
    try {
      if (this.#owner) execute(`RELEASE SAVEPOINT ${SAVEPOINT}`);
    } catch (error) {
      if (error.code !== IN_FAILED_TRANSACTION) throw error;
      this.#rollBack();
      throw createError({
        code: error.code,
        message: "the transaction was rolled back, because one of its statements failed",
      });
    }
    this.#owner = undefined;
    return { command: "COMMIT" };
  }

  #rollBack() {
    if (!this.#owner) return { command: "ROLLBACK" };

    this.#owner = undefined;
    try {
      execute(`ROLLBACK TO SAVEPOINT ${SAVEPOINT}`);
      execute(`RELEASE SAVEPOINT ${SAVEPOINT}`);
    } catch (error) {
      throw (this.#failure = error);
    }
    return { command: "ROLLBACK" };
  }
}
