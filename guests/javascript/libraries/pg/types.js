// Converts results from PostgreSQL's text format, as the package pg does. This module is its export `types`.
import { asBuffer } from "../../platform/node/buffer.js";
import { localTime } from "../../platform/language/date-parser.js";

const asText = (text) => text;

/**
 * Each type's OID (PostgreSQL's number for it), the OID of its arrays, and its parser. INT8 and NUMERIC stay text,
 * because a number would lose digits.
 */
const TYPES = {
  BOOL: [16, 1000, (text) => text === "t"],
  BYTEA: [17, 1001, (text) => asBuffer(Uint8Array.fromHex(text.slice(2)))],
  INT8: [20, 1016, asText],
  INT2: [21, 1005, Number],
  INT4: [23, 1007, Number],
  REGPROC: [24, 1008, asText],
  TEXT: [25, 1009, asText],
  OID: [26, 1028, Number],
  JSON: [114, 199, (text) => JSON.parse(text)],
  POINT: [600, 1017, parsePoint],
  CIDR: [650, 651, asText],
  FLOAT4: [700, 1021, Number],
  FLOAT8: [701, 1022, Number],
  MONEY: [790, 791, asText],
  MACADDR: [829, 1040, asText],
  INET: [869, 1041, asText],
  BPCHAR: [1042, 1014, asText],
  VARCHAR: [1043, 1015, asText],
  DATE: [1082, 1182, parseDate],
  TIME: [1083, 1183, asText],
  TIMESTAMP: [1114, 1115, parseDate],
  TIMESTAMPTZ: [1184, 1185, parseDate],
  INTERVAL: [1186, 1187, (text) => new Interval(text)],
  TIMETZ: [1266, 1270, asText],
  NUMERIC: [1700, 1231, asText],
  UUID: [2950, 2951, asText],
  JSONB: [3802, 3807, (text) => JSON.parse(text)],
  NUMRANGE: [3906, 3907, asText],
};

/**
 * The OID of each type, by its name. The loop below adds those of `TYPES`. The types listed here have no parser for
 * their arrays, which therefore stay text.
 */
export const builtins = {
  ...{ CHAR: 18, TID: 27, XID: 28, CID: 29, XML: 142, PATH: 602, POLYGON: 604, CIRCLE: 718, MACADDR8: 774 },
  ...{ ACLITEM: 1033, BIT: 1560, VARBIT: 1562, REFCURSOR: 1790, TXID_SNAPSHOT: 2970, PG_LSN: 3220, TSVECTOR: 3614 },
  ...{ TSQUERY: 3615, REGPROCEDURE: 2202, REGOPER: 2203, REGOPERATOR: 2204, REGCLASS: 2205, REGTYPE: 2206 },
  ...{ REGCONFIG: 3734, REGDICTIONARY: 3769, REGNAMESPACE: 4089, REGROLE: 4096 },
};
const parsers = new Map();

for (const [name, [oid, arrayOid, parse]] of Object.entries(TYPES)) {
  builtins[name] = oid;
  parsers.set(oid, parse).set(arrayOid, (text) => parseArray(text, parse));
}
parsers.set(builtins.CIRCLE, parseCircle);
// Although a single NUMERIC stays text, pg converts an array of them to numbers, and code written for pg expects that.
parsers.set(TYPES.NUMERIC[1], (text) => parseArray(text, Number));

export const arrayParser = { create: (text, parse = asText) => ({ parse: () => parseArray(text, parse) }) };

export function setParseInt8(isNumber) {
  const [oid, arrayOid] = TYPES.INT8;
  const parse = isNumber ? Number : asText;
  parsers.set(oid, parse).set(arrayOid, (text) => parseArray(text, parse));
}

export const getTypeParser = (oid) => parsers.get(Number(oid)) ?? asText;

/** As in pg, `format` may be left out. */
export function setTypeParser(oid, format, parse = format) {
  if (format !== "binary") parsers.set(Number(oid), parse);
}

/** A client's own parsers. Other types use those of `fallback`. */
export class TypeOverrides {
  #parsers = new Map();
  #fallback;

  constructor(fallback) {
    this.#fallback = fallback ?? { getTypeParser };
  }

  getTypeParser(oid, format = "text") {
    return this.#parsers.get(Number(oid)) ?? this.#fallback.getTypeParser(oid, format);
  }

  setTypeParser(oid, format, parse = format) {
    if (format !== "binary") this.#parsers.set(Number(oid), parse);
  }
}

/** Parses a text such as `{{1,NULL},{"a b",c}}`. It may start with bounds, as in `[0:1]={1,2}`. */
function parseArray(text, parseElement) {
  // The arrays whose closing brace hasn't come yet, innermost last. The first only receives the result.
  const open = [[]];
  for (let at = text.indexOf("{"); at < text.length; at++) {
    const items = open.at(-1);
    if (text[at] === "{") {
      items.push([]);
      open.push(items.at(-1));
    } else if (text[at] === "}") {
      open.pop();
    } else if (text[at] === '"') {
      const start = ++at;
      while (at < text.length && text[at] !== '"') at += text[at] === "\\" ? 2 : 1;
      items.push(parseElement(text.slice(start, at).replace(/\\(["\\])/g, "$1")));
    } else if (text[at] !== ",") {
      const start = at;
      while (at + 1 < text.length && text[at + 1] !== "," && text[at + 1] !== "}") at++;
      const element = text.slice(start, at + 1);
      items.push(element === "NULL" ? null : parseElement(element));
    }
  }
  return open[0][0];
}

/** For example, `2024-01-31 12:30:00.123456+05:30`. Everything after the day is optional. */
const DATE = /^(\d+)-(\d\d)-(\d\d)(?: (\d\d):(\d\d):(\d\d)(?:\.(\d+))?(?:([+-])([\d:]+))?)?( BC)?$/;

/** Parses a date or timestamp, and drops its microseconds. A value without a time zone is in local time, as in pg. */
function parseDate(text) {
  if (text.endsWith("infinity")) return text[0] === "-" ? -Infinity : Infinity;
  const found = DATE.exec(text);
  if (!found) throw new Error("can't read a date that isn't in the ISO format; don't change DateStyle");

  const [, year, month, day, hour = 0, minute = 0, second = 0, fraction = "", sign, zone = "", isBC] = found;
  // In seconds. The zone has hours, and perhaps minutes and seconds.
  const offset = zone.split(":").reduce((sum, part, at) => sum + part * 60 ** (2 - at), 0) * (sign === "-" ? -1 : 1);

  // Date.UTC would read the years 0 to 99 as 1900 to 1999.
  const date = new Date(0);
  date.setUTCFullYear(isBC ? 1 - year : year, month - 1, day);
  date.setUTCHours(hour, minute, second - offset, fraction.padEnd(3, "0").slice(0, 3));
  return sign ? date : new Date(localTime.toUtc(date.getTime()));
}

function parsePoint(text) {
  const [x, y] = text.slice(1, -1).split(",").map(Number);
  return { x, y };
}

function parseCircle(text) {
  const [x, y, radius] = text.match(/[^<>(),]+/g).map(Number);
  return { x, y, radius };
}

/** For example, `1 year 2 mons 3 days -04:05:06.7`. Each part is optional. */
const INTERVAL = /^(?:(\S+) years? ?)?(?:(\S+) mons? ?)?(?:(\S+) days? ?)?(?:([+-]?)(\d+):(\d\d):(\d\d)(?:\.(\d+))?)?$/;

/** A value of the type `interval`. It has a property for each unit that isn't zero, from `years` to `milliseconds`. */
class Interval {
  constructor(text) {
    const found = INTERVAL.exec(text);
    if (!found) throw new Error("can't read an interval that isn't in the default format; don't change IntervalStyle");

    const [, years, months, days, sign, hours, minutes, seconds, fraction = ""] = found;
    const milliseconds = fraction.padEnd(6, "0") / 1000;
    this.#set({ years, months, days }, 1);
    this.#set({ hours, minutes, seconds, milliseconds }, sign === "-" ? -1 : 1);
  }

  #set(units, factor) {
    for (const [unit, count] of Object.entries(units)) if (Number(count)) this[unit] = count * factor;
  }

  toISOString() {
    const { years = 0, months = 0, days = 0, hours = 0, minutes = 0, seconds = 0, milliseconds = 0 } = this;
    return `P${years}Y${months}M${days}DT${hours}H${minutes}M${Number((seconds + milliseconds / 1000).toFixed(6))}S`;
  }

  toISO() {
    return this.toISOString();
  }

  toPostgres() {
    return (
      Object.entries(this)
        .map(([unit, count]) => `${count} ${unit}`)
        .join(" ") || "0"
    );
  }
}
