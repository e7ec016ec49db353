// Parses the text of a date as Node does. The language defines only the format of ISO 8601, and QuickJS reads other
// formats differently: it would take the offset in "2026-03-29 10:00:00-0500" for the year.
//
// Node documents no rules for other formats. We derived these by comparing our results with Node's for random texts.

const YEAR = String.raw`(\d{4}|\+\d{6}|-(?!0{6})\d{6})(?!\d)`;
const MONTH = String.raw`(0[1-9]|1[0-2])(?!\d)`;
const DAY = String.raw`(0[1-9]|[12]\d|3[01])(?!\d)`;
const CLOCK = String.raw`(\d\d):(\d\d)(?::(\d\d)(?:\.(\d+))?)?`;
const ZONE = String.raw`Z|([+-])([01]\d|2[0-3]):?([0-5]\d)`;

const ISO = new RegExp(`^${YEAR}(?:-${MONTH}(?:-${DAY})?)?(?:T${CLOCK}(?:${ZONE})?)?$`, "i");
/** Matches a date that starts as in ISO 8601, in a text that continues in another format. */
const ISO_START = new RegExp(`^${YEAR}(?:-(?:${MONTH}(?:-(?:${DAY})?)?)?)?`);

/**
 * Matches a number, a word, spaces, or any other character. Every character code from "A" upwards counts as a letter.
 */
const TOKEN = /\d+|[^\0-@\s]+|\s+|[^]/y;

const MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
/** Hours from UTC. */
const ZONES = { ut: 0, utc: 0, z: 0, gmt: 0, edt: -4, est: -5, cdt: -5, cst: -6, mdt: -6, mst: -7, pdt: -7, pst: -8 };

const MINUTE = 60_000;
/** The calendar repeats after this many milliseconds. */
const FOUR_CENTURIES = 146_097 * 24 * 60 * MINUTE;
const MAX_TIME = 8.64e15;

const { UTC } = Date;

/**
 * `toUtc` converts a local time to UTC. Its argument is the local date and time in milliseconds, computed as if they
 * were in UTC. time-zone.js replaces it if the variable TZ is set.
 */
export const localTime = { toUtc: (time) => time };

const isNumber = (token) => token >= "0" && token < ":";
const isSign = (token) => token === "+" || token === "-";
const isDay = (number) => number >= 1 && number <= 31;
const toMilliseconds = (fraction) => Number(fraction.padEnd(3, "0").slice(0, 3));

/** Returns the milliseconds since 1970, or NaN. */
export function parseDate(text) {
  const iso = ISO.exec(text);
  if (!iso) return new LenientParser(text).parse();

  const [, year, month = 1, day = 1, hour = 0, minute = 0, second = 0, fraction = "", sign, hours, minutes] = iso;
  const offset = sign ? Number(`${sign}1`) * (hours * 60 + Number(minutes)) : 0;
  // A day without a time is in UTC.
  const isLocal = !sign && /T.*\d$/i.test(text);
  return toTime(+year, +month, +day, [+hour, +minute, +second, toMilliseconds(fraction)], isLocal ? undefined : offset);
}

/**
 * Returns the milliseconds since 1970, or NaN. `offset` is the zone's offset in minutes, or undefined for a local time.
 * As in Node, the 30th of February is a day in March.
 */
function toTime(year, month, day, [hour = 0, minute = 0, second = 0, milliseconds = 0], offset) {
  const isEndOfDay = hour === 24 && minute + second + milliseconds === 0;
  if (month < 1 || month > 12 || !isDay(day) || (hour > 23 && !isEndOfDay) || minute > 59 || second > 59) return NaN;

  // `UTC` would read the year 26 as 1926. So we compute such a date 400 years later, and subtract those years.
  const midnight =
    year >= 0 && year < 100 ? UTC(year + 400, month - 1, day) - FOUR_CENTURIES : UTC(year, month - 1, day);
  const local = midnight + (hour * 60 + minute) * MINUTE + second * 1000 + milliseconds;
  const time = offset === undefined ? localTime.toUtc(local) : local - offset * MINUTE;
  return Math.abs(time) <= MAX_TIME ? time : NaN;
}

/** Reads formats such as "March 29, 2026 3:15 PM EST". Each `#read…` method returns false if the text is invalid. */
class LenientParser {
  #text;
  #position = 0;
  #hasReadNumber;

  /** Up to three numbers. Their meaning depends on their sizes, and on whether the month has a name. */
  #date;
  #namedMonth;
  /** The hour, minute, second and millisecond, as far as they are known. */
  #clock = [];
  /** "am" or "pm". */
  #halfOfDay;
  /** `{ sign, hours, minutes }`. The minutes are undefined after "+05:", because they come next. */
  #zone;

  constructor(text) {
    const [start = "", ...numbers] = ISO_START.exec(text) ?? [];
    this.#text = text.slice(start.length);
    this.#date = numbers.filter(Boolean).map(Number);
    this.#hasReadNumber = start !== "";
  }

  parse() {
    for (let token; (token = this.#take());) if (!this.#readToken(token)) return NaN;
    if (this.#date.length === 0) return NaN;

    if (this.#halfOfDay) {
      if (this.#clock[0] > 12) return NaN;
      this.#clock[0] = (this.#clock[0] % 12) + (this.#halfOfDay === "pm" ? 12 : 0);
    }
    const [year, month, day] = this.#orderDate();
    const century = year < 0 || year >= 100 ? 0 : year < 50 ? 2000 : 1900;
    const { sign = 1, hours = 0, minutes = 0 } = this.#zone ?? {};
    return toTime(century + year, month, day, this.#clock, this.#zone && sign * (hours * 60 + minutes));
  }

  /** Returns the year, month and day. The month comes before the day, as in the USA. */
  #orderDate() {
    const [first, second = 1, third = 1] = this.#date;
    if (this.#namedMonth) return isDay(first) ? [second, this.#namedMonth, first] : [first, this.#namedMonth, second];
    return isDay(first) ? [third, first, second] : [first, second, third];
  }

  /** Returns the next token without consuming it, or "" at the end. */
  #peek() {
    TOKEN.lastIndex = this.#position;
    return TOKEN.exec(this.#text)?.[0] ?? "";
  }

  #take() {
    const token = this.#peek();
    this.#position += token.length;
    return token;
  }

  #skip(character) {
    const isThere = this.#text[this.#position] === character;
    if (isThere) this.#position++;
    return isThere;
  }

  #readToken(token) {
    if (isNumber(token)) return this.#readNumber(Number(token));
    if (token >= "A" && token.trim() !== "") return this.#readWord(token.toLowerCase());

    const followsUtc = this.#zone?.hours === 0 && this.#zone.minutes === 0;
    if (isSign(token) && (followsUtc || this.#clock.length > 0)) return this.#readOffset(token === "-" ? -1 : 1);
    if (token === "(") this.#skipComment();
    // Other punctuation only separates tokens. But after a number, a stray sign or ")" makes the text invalid.
    return !(this.#hasReadNumber && (isSign(token) || token === ")"));
  }

  #skipComment() {
    for (let depth = 1; depth > 0 && this.#position < this.#text.length; this.#position++) {
      if (this.#text[this.#position] === "(") depth++;
      if (this.#text[this.#position] === ")") depth--;
    }
  }

  #readNumber(number) {
    this.#hasReadNumber = true;
    const clock = this.#clock;
    if (this.#skip(":")) {
      // "10::" means "10:00:".
      if (this.#skip(":")) return clock.push(number, 0) === 2;
      this.#skip(".");
      return clock.push(number) <= 4;
    }

    const continuesClock = clock.length > 0 && clock.length < 4 && number < (clock.length === 3 ? 1000 : 60);
    if (this.#skip(".") && continuesClock) {
      const fraction = this.#take();
      this.#endClock(number, toMilliseconds(fraction));
      return isNumber(fraction);
    }
    if (this.#zone && this.#zone.minutes === undefined && number < 60) {
      this.#zone.minutes = number;
      return true;
    }
    if (continuesClock) {
      this.#endClock(number);
      return /^(?:z?$|[\s+-])/i.test(this.#peek());
    }

    this.#skip("-");
    return this.#date.push(number) <= 3;
  }

  /** Adds the last parts of the time, and fills the rest with zeros, so that later numbers belong to the date. */
  #endClock(...numbers) {
    this.#clock = [...this.#clock, ...numbers, 0, 0].slice(0, 4);
  }

  #readWord(word) {
    const month = MONTHS.indexOf(word.slice(0, 3)) + 1;
    if ((word === "am" || word === "pm") && this.#clock.length > 0) {
      this.#halfOfDay = word;
    } else if (month > 0) {
      this.#namedMonth = month;
      this.#skip("-");
    } else if (Object.hasOwn(ZONES, word) && this.#hasReadNumber) {
      this.#zone = { sign: ZONES[word] < 0 ? -1 : 1, hours: Math.abs(ZONES[word]), minutes: 0 };
    } else {
      // Other words, such as a weekday, may only come before the first number.
      return !this.#hasReadNumber && !isNumber(this.#peek());
    }
    return true;
  }

  /** Reads "5", "0530", or the hours of "05:30". */
  #readOffset(sign) {
    const digits = isNumber(this.#peek()) ? this.#take() : "";
    const number = Number(digits);
    this.#hasReadNumber = true;

    if (this.#peek() === ":") this.#zone = { sign, hours: number };
    else if (digits.length === 0 || digits.length > 4) return false;
    else if (digits.length <= 2) this.#zone = { sign, hours: number, minutes: 0 };
    else this.#zone = { sign, hours: Math.floor(number / 100), minutes: number % 100 };
    return true;
  }
}
