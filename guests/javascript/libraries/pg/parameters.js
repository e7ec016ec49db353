// Converts parameters to PostgreSQL's text format, as the package pg does.
import { toBytes } from "../../platform/web/text.js";

// A parameter names its type by an OID, PostgreSQL's number for it. With 0, the server infers the type.
const INFERRED = 0;
/**
 * The OID of PostgreSQL's type `unknown`, which we use for bytes. The host passes them as a bytea if the server expects
 * one, and otherwise as text. If we always declared the type bytea, a text column would silently store their
 * hexadecimal digits.
 */
const UNTYPED_BYTES = 705;

const isBytes = (value) => ArrayBuffer.isView(value) || value instanceof ArrayBuffer;

export function toParameter(value) {
  return { typeOid: isBytes(value) ? UNTYPED_BYTES : INFERRED, value: toText(value)?.toWellFormed() ?? null };
}

function toText(value) {
  if (value == null) return null;
  if (typeof value !== "object") return String(value);
  if (isBytes(value)) return `\\x${toBytes(value).toHex()}`;
  if (value instanceof Date) return formatDate(value);
  if (Array.isArray(value)) return `{${Array.from(value, formatElement).join(",")}}`;
  return typeof value.toPostgres === "function" ? toText(value.toPostgres(toText)) : JSON.stringify(value);
}

function formatElement(value) {
  const text = toText(value);
  if (text === null) return "NULL";
  return Array.isArray(value) ? text : `"${text.replace(/["\\]/g, "\\$&")}"`;
}

/**
 * Formats a date in local time with its offset, so that a column without a time zone stores the local time. PostgreSQL
 * has no negative years and no year 0, so JavaScript's year 0 is 1 BC.
 */
function formatDate(date) {
  const minutesWest = date.getTimezoneOffset();
  const local = new Date(date.getTime() - minutesWest * 60_000);
  const afterYear = local.toISOString().slice(-"-01-01T00:00:00.000Z".length, -1);
  const offset = (minutesWest > 0 ? "-" : "+") + new Date(Math.abs(minutesWest) * 60_000).toISOString().slice(11, 16);
  const year = local.getUTCFullYear();
  return `${String(year < 1 ? 1 - year : year).padStart(4, "0")}${afterYear}${offset}${year < 1 ? " BC" : ""}`;
}
