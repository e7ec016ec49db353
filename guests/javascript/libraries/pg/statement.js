// Runs statements in the host, and gives their results or error the form that the package pg has.
import host from "pumphouse:sql/session@1.0.0";

import { defineMissing } from "./missing.js";

/** The commands for which the server reports a number of rows. */
const COUNTED = new Set(["SELECT", "INSERT", "UPDATE", "DELETE", "MERGE", "FETCH", "MOVE", "COPY"]);

export class DatabaseError extends Error {
  name = "DatabaseError";
  severity = "ERROR";
}
defineMissing(
  DatabaseError.prototype,
  "error",
  "schema table column dataType position where internalPosition internalQuery routine".split(" "),
  "use code, constraint, detail or hint",
);

class Field {
  constructor({ name, typeOid }) {
    this.name = name;
    // Our engine, QuickJS, receives the type's number (its OID) as a signed integer. This makes it unsigned again.
    this.dataTypeID = typeOid >>> 0;
    this.format = "text";
  }
}
defineMissing(
  Field.prototype,
  "field",
  "tableID columnID dataTypeSize dataTypeModifier".split(" "),
  "use pg_attribute",
);

function createError({ code, message, detail, hint, constraint }) {
  const fields = { code, detail: detail ?? undefined, hint: hint ?? undefined, constraint: constraint ?? undefined };
  return Object.assign(new DatabaseError(message), fields);
}

const STATUS_LETTERS = { idle: "I", open: "T", failed: "E" };

/**
 * Returns the status as PostgreSQL's protocol does: "I" (idle), "T" (in a transaction) or "E" (in a failed
 * transaction).
 */
export const statusOf = (connection) => STATUS_LETTERS[host.status(connection.id)];

/** Returns the host's result for each statement. It blocks until the server has answered. */
export function execute(connection, text, parameters, isScript) {
  const { results, error, settings } = host.run(connection, text.toWellFormed(), parameters, isScript);
  connection.settings = settings;
  if (error) throw createError(error);
  return results;
}

export function toResult({ columns = [], rows = [], command, rowCount }, types, rowMode) {
  const fields = columns.map((column) => new Field(column));
  const parsers = fields.map(({ dataTypeID }) => types.getTypeParser(dataTypeID, "text"));
  const keys = fields.map(({ name }, at) => (rowMode === "array" ? at : name));
  // Each row starts as a copy of this object, so that its columns already exist. Otherwise, assigning a column named
  // `__proto__` would change the row's prototype.
  const empty = Object.fromEntries(keys.map((key) => [key, null]));

  function toRow(values) {
    const row = rowMode === "array" ? [] : { ...empty };
    for (let at = 0; at < keys.length; at++) {
      const parse = parsers[at];
      row[keys[at]] = values[at] == null ? null : parse(values[at]);
    }
    return row;
  }
  return {
    // pg reports only the first word of a command such as `CREATE TABLE`.
    command: command ? command.split(" ", 1)[0] : null,
    rowCount: COUNTED.has(command) ? Number(rowCount) : null,
    oid: command === "INSERT" ? 0 : null,
    rows: rows.map(toRow),
    fields,
  };
}
