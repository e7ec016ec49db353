// Gives each pg client its own PostgreSQL settings, such as `search_path`.
//
// All clients share the call's connection, which the host resets after the call. But libraries run `SET` only when they
// connect. So each client remembers its settings in a map, and we restore them before its statements.
import { warnMissing } from "./missing.js";
import { toParameter } from "./parameters.js";
import { execute } from "./statement.js";

/** Matches a SET, RESET or DISCARD ALL whose effect outlasts its transaction, and captures the setting's name. */
const CHANGE =
  /^\s*(?:set|reset|discard(?=\s+all))\s+(?:session\s+)?(?!(?:local|session|transaction|constraints)\s)([\w."]+)/i;

const LOCAL_CHANGE = /^\s*set\s+local\s+(?!session\s)([\w."]+)/i;

/** A literal or a parameter, which may have a cast. */
const SIMPLE_ARGUMENT = String.raw`\s*('[^']*'|\$\d+|true|false)\s*(?:::\s*\w+\s*)?`;
const ANY_ARGUMENT = String.raw`(?:[^'(),]|'[^']*'|\((?:[^'()]|'[^']*'|\([^()]*\))*\))+`;
/**
 * Matches a call of `set_config`, and captures its arguments for the name and `is_local`. If either is a computed
 * expression, it matches without captures.
 */
const SET_CONFIG = new RegExp(
  String.raw`\bset_config\s*\((?:${SIMPLE_ARGUMENT},${ANY_ARGUMENT},${SIMPLE_ARGUMENT}\))?`,
  "gi",
);

/** A value that differs from every client's value, so that `restore` sets that setting again. */
const EXPIRED = Symbol("expired");

/** `SET` has special words for some settings, as in `SET TIME ZONE`. */
const ALIASES = {
  characteristics: ["default_transaction_isolation", "default_transaction_read_only", "default_transaction_deferrable"],
  schema: ["search_path"],
  time: ["timezone"],
  xml: ["xmloption"],
};

/** Returns the settings that a client's options ask for. */
export function readSettings(options) {
  const query = options.connectionString?.split("?")[1];
  if (query) options = { ...options, ...Object.fromEntries(new URLSearchParams(query)) };

  const named = {
    application_name: options.application_name || process.env.PGAPPNAME || options.fallback_application_name,
    lock_timeout: parseInt(options.lock_timeout),
    // No timer can fire during a statement, so we can't enforce pg's `query_timeout` ourselves. The server gets it as
    // `statement_timeout`.
    statement_timeout: parseInt(options.statement_timeout || options.query_timeout),
  };
  const settings = new Map(Object.entries(named).filter(([, value]) => value));

  const switches = String(options.options || process.env.PGOPTIONS || "");
  for (const [, name, value] of switches.matchAll(/(?:^|\s)(?:-c\s*|--)([\w.-]+)=((?:[^\s\\]|\\.)*)/g))
    settings.set(name.toLowerCase().replaceAll("-", "_"), value.replace(/\\(.)/g, "$1"));
  return settings;
}

/**
 * Tracks the settings that the call's connection has now. `restore` and `save` run only between transactions, so that
 * no rollback can undo their work.
 */
export class ActiveSettings {
  #values = new Map();
  /** The names that statements have set since the last `save`. */
  #changed = [];
  /**
   * The names that a client has set with SET LOCAL. Its transaction is only a savepoint, so the server keeps these
   * values after the commit, and we must reset them.
   */
  #local = [];

  restore(settings) {
    if (settings.size === 0 && this.#values.size === 0) return;

    const names = new Set([...this.#values.keys(), ...settings.keys()]);
    const different = [...names].filter((name) => settings.get(name) !== this.#values.get(name));
    if (different.length === 0) return;

    // NULL restores the default.
    const calls = different.map((_, at) => `set_config($${2 * at + 1}, $${2 * at + 2}, false)`);
    execute(`SELECT ${calls}`, different.flatMap((name) => [name, settings.get(name)]).map(toParameter));
    this.#values = new Map(settings);
  }

  /**
   * Records which settings a statement has changed. `isInSavepoint` says that the client is in a transaction that we
   * imitate with a savepoint.
   */
  noteChange(statement, parameters, isInSavepoint) {
    if (statement.toLowerCase().includes("set_config")) this.#noteCalls(statement, parameters, isInSavepoint);
    const local = isInSavepoint && LOCAL_CHANGE.exec(statement)?.[1].replaceAll('"', "").toLowerCase();
    if (local) this.#local.push(...(ALIASES[local] ?? [local]));

    const name = CHANGE.exec(statement)?.[1].replaceAll('"', "").toLowerCase();
    if (name === "all") this.#changed.push(...this.#values.keys());
    else if (name) this.#changed.push(...(ALIASES[name] ?? [name]));
  }

  #noteCalls(statement, parameters, isInSavepoint) {
    const read = (text) => (text?.[0] === "$" ? parameters?.[text.slice(1) - 1]?.value : text?.replaceAll("'", ""));
    for (const call of statement.matchAll(SET_CONFIG)) {
      const name = read(call[1])?.toLowerCase();
      const isLocal = /^(t|y|on|1)/i.test(read(call[2]));
      if (!name) warnMissing("set_config() with computed arguments", "it affects all clients, until the call ends");
      else if (!isLocal) this.#changed.push(name);
      else if (isInSavepoint) this.#local.push(name);
    }
  }

  #expireLocal() {
    const names = this.#local.splice(0);
    // Skip settings such as `transaction_isolation`, because the server doesn't let us reset them.
    for (const name of names) if (!name.startsWith("transaction")) this.#values.set(name, EXPIRED);

    // We can't save a name that got both SET and SET LOCAL. The server would report the local value, and the client
    // would keep that value permanently.
    if (!this.#changed.some((name) => names.includes(name))) return;
    warnMissing("SET with SET LOCAL for the same name", "move SET out of the transaction");
    this.#changed = this.#changed.filter((name) => !names.includes(name));
  }

  /**
   * Stores the changed settings in the client's map. We ask the server for the values, because a rollback may have
   * undone a change.
   */
  save(settings) {
    if (this.#local.length > 0) this.#expireLocal();
    if (this.#changed.length === 0) return;

    const names = [...new Set(this.#changed.splice(0))];
    const calls = names.map((_, at) => `current_setting($${at + 1}, true)`);
    const [values] = execute(`SELECT ${calls}`, names.map(toParameter)).rows;
    for (const [at, name] of names.entries()) {
      if (values[at] == null) continue;
      settings.set(name, values[at]);
      this.#values.set(name, values[at]);
    }
  }
}
