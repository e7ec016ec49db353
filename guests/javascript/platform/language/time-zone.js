// Lets the variable TZ choose the zone of `Date`'s local times. The engine knows only UTC, which is also the default.
import { getFormat, setDefaultZone } from "../intl/formatjs.js";
import { localTime } from "./date-parser.js";

const DAY = 86_400_000;
const FIELDS = ["FullYear", "Month", "Date", "Hours", "Minutes", "Seconds", "Milliseconds"];

let timeZone;
/** The last result of `offsetAt`. We cache it, because code reads several fields of one date in a row. */
let last = {};

const zoneNameAt = (time, timeZoneName) =>
  getFormat("DateTimeFormat", "en-US", { timeZone, timeZoneName }).formatToParts(time).at(-1).value;

/** Returns the zone's offset from UTC at this time, in milliseconds. It is positive east of Greenwich. */
function offsetAt(time) {
  if (!(Math.abs(time) <= 8.64e15)) return NaN;
  if (time !== last.time) {
    const [, sign, hours = 0, minutes = 0, seconds = 0] = /(?:(.)(\d+):(\d+)(?::(\d+))?)?$/.exec(
      zoneNameAt(time, "longOffset"),
    );
    last = { time, offset: (sign === "-" ? -1000 : 1000) * (hours * 3600 + minutes * 60 + Number(seconds)) };
  }
  return last.offset;
}

/**
 * Converts a local time to UTC. If a change of the clocks repeats or skips that time, we use the offset from before the
 * change.
 */
function toUtc(local) {
  const [before, after] = [offsetAt(local - DAY), offsetAt(local + DAY)];
  const fits = (offset) => offsetAt(local - offset) === offset;
  return local - (before === after || fits(before) || !fits(after) ? before : after);
}

/** Returns a date whose fields in UTC are the local ones of `date`. */
const shift = (date) => new Date(date.getTime() + offsetAt(date.getTime()));

function replaceMethods(prototype) {
  const { toDateString } = prototype;
  for (const field of [...FIELDS, "Day"]) {
    prototype[`get${field}`] = function () {
      return shift(this)[`getUTC${field}`]();
    };
  }
  for (const field of FIELDS) {
    prototype[`set${field}`] = function (...values) {
      return this.setTime(toUtc(shift(this)[`setUTC${field}`](...values)));
    };
  }

  const methods = {
    getYear: (date) => date.getFullYear() - 1900,
    getTimezoneOffset: (date) => 0 - Math.trunc(offsetAt(date.getTime()) / 60_000),
    toDateString: (date) => toDateString.call(shift(date)),
    toTimeString(date) {
      if (Number.isNaN(date.getTime())) return "Invalid Date";
      const offset = /[+-]\d\d:\d\d/.exec(zoneNameAt(date, "longOffset"))?.[0].replace(":", "") ?? "+0000";
      return `${shift(date).toUTCString().slice(-12)}${offset} (${zoneNameAt(date, "long")})`;
    },
    toString: (date) =>
      Number.isNaN(date.getTime()) ? "Invalid Date" : `${date.toDateString()} ${date.toTimeString()}`,
  };
  for (const [name, method] of Object.entries(methods)) {
    prototype[name] = function () {
      return method(this);
    };
  }
}

/** Sets the local time zone. For an unknown name we throw, whereas Node would silently use UTC. */
export function setTimeZone(name) {
  try {
    getFormat("DateTimeFormat", "en-US", { timeZone: name });
  } catch (cause) {
    const advice =
      cause instanceof RangeError
        ? 'use a name such as "Europe/Berlin"'
        : "set `process.env.TZ` in the handler's code instead, so that the build adds the zones";
    throw new RangeError(`can't use the time zone "${name}" of the variable TZ; ${advice}`);
  }

  if (timeZone === undefined) replaceMethods(Date.prototype);
  timeZone = name;
  last = {};
  localTime.toUtc = toUtc;
  setDefaultZone(name);
}
