// Describes a pg client's connection to the host, which uses it as wit/internal/sql.wit says.

/** The server and the database of a URL. */
const URL_PARTS = /^[\w+]+:\/\/(?:[^/?]*@)?([^/?]*?)(?::(\d+))?(?:\/([^?]*))?(?:\?|$)/;

let lastId = 0;

export function createConnection(options) {
  const url = options.connectionString ?? "";
  const [, host, port, database] = URL_PARTS.exec(url) ?? [];
  const query = url.split("?")[1];
  if (host !== undefined) options = { ...options, host, port, database };
  if (query) options = { ...options, ...Object.fromEntries(new URLSearchParams(query)) };

  return {
    id: ++lastId,
    server: options.host ? `${options.host}:${options.port || 5432}` : "",
    database: String(options.database ?? ""),
    options: toSwitches(options),
    settings: "",
    autocommit: "by-default",
  };
}

/** Returns the settings that a client's options ask for, in the form of libpq's `options`. */
function toSwitches(options) {
  const named = {
    application_name: options.application_name || process.env.PGAPPNAME || options.fallback_application_name,
    lock_timeout: parseInt(options.lock_timeout),
    // No timer can fire during a statement, so we can't enforce pg's `query_timeout` ourselves. The server gets it as
    // `statement_timeout`.
    statement_timeout: parseInt(options.statement_timeout || options.query_timeout),
  };
  const switches = Object.entries(named)
    .filter(([, value]) => value)
    .map(([name, value]) => `-c ${name}=${String(value).replace(/[\s\\]/g, "\\$&")} `);
  return switches.join("") + (options.options || process.env.PGOPTIONS || "");
}
