// Runs one statement in the host, and gives its result or error the form that the package pg has.
import host from "pumphouse:handler/sql@1.0.0";

import { defineMissing } from "./missing.js";

/** The server reports a number of rows only for these. */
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
    // QuickJS passes an OID as a signed number.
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

export function createError({ code, message, detail, hint, constraint }) {
  const fields = { code, detail: detail ?? undefined, hint: hint ?? undefined, constraint: constraint ?? undefined };
  return Object.assign(new DatabaseError(message), fields);
}

/** "per-call", unless transactions are manual. Then it is "idle", "open" or "failed". */
export const transactionStatus = () => host.getTransactionStatus();

/** Makes the host warn if it rolls the call back. */
export const reportCommit = () => host.reportCommit();

/** Blocks until the server has answered. */
export function execute(text, parameters = []) {
  try {
    return host.query(text.toWellFormed(), parameters);
  } catch (error) {
    throw error.payload?.code === undefined ? error : createError(error.payload);
  }
}

export function toResult({ columns = [], rows = [], command, rowCount }, types, rowMode) {
  const fields = columns.map((column) => new Field(column));
  const parsers = fields.map(({ dataTypeID }) => types.getTypeParser(dataTypeID, "text"));
  const keys = fields.map(({ name }, at) => (rowMode === "array" ? at : name));
  // Rows start as copies of this. Otherwise, assigning a column named `__proto__` would change the row's prototype.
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
    // pg has only the first word of `CREATE TABLE`.
    command: command ? command.split(" ", 1)[0] : null,
    rowCount: COUNTED.has(command) ? Number(rowCount) : null,
    oid: command === "INSERT" ? 0 : null,
    rows: rows.map(toRow),
    fields,
  };
}
