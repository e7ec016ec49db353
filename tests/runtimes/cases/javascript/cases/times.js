// Dates, durations and time zones.

const PLACED_AT = "2026-03-29T00:30:00Z";
const DAY = 24 * 60 * 60 * 1000;

/** Some versions of Node have a narrow space before "PM". */
const withPlainSpaces = (text) => text.replaceAll("\u202f", " ");

export const parsesOffsetAfterSpace = () => new Date("2026-03-29 10:00:00-05:00");

export const parsesOffsetWithoutColon = () => new Date("2026-03-29 10:00:00-0500");

export function parsesIsoTimestamps() {
  const inputs = ["2026-03-29", "2026-03-29T10:00", "2026-03-29T10:00:00.123456Z", "2026-03-29T10:00:00+05:30"];
  return inputs.map((input) => new Date(input));
}

export function parsesHeaderDates() {
  return ["Sun, 29 Mar 2026 10:00:00 GMT", "Sun, 29 Mar 2026 10:00:00 +0200"].map((input) => Date.parse(input));
}

export const parsesAmericanDates = () => ["03/29/2026", "March 29, 2026 3:15 PM"].map((input) => new Date(input));

export function parsesDatesOfOtherSystems() {
  const inputs = [
    "2026-03-29 10:00:00.123456+00",
    "2026-03-29 10:00:00 +0530",
    "2026-03-29 10:00:00 UTC",
    "2026/03/29 10:00",
    "29-Mar-26",
    "29/Mar/2026 10:00:00 -0500",
    "Sun Mar 29 2026 10:00:00 GMT+0200 (Central European Summer Time)",
    "Sun Mar 29 10:00:00 EDT 2026",
    "3/29/26, 12:05 AM",
    "0026-03-29T24:00:00Z",
    "2026-03-29T10:00:00+05",
    "2026-03-29 10:00:00 CET",
    "20260329",
    "order 7",
  ];
  return inputs.map((input) => String(Date.parse(input)));
}

export function createsDatesFromOtherValues() {
  class Deadline extends Date {}
  const values = [new Date(5), 5, new String("2026-03-29 10:00-0500"), ["2026-03-29"], { valueOf: () => 7 }, null];
  return [values.map((value) => new Date(value)), new Deadline(5) instanceof Deadline, typeof Date(), Date.name];
}

export function detectsInvalidDates() {
  return ["", "soon", "2026-13-01", "29.03.2026", "2026-02-30"].map((input) => Number.isNaN(Date.parse(input)));
}

export function calculatesBillingDates() {
  const renewal = new Date("2026-01-31T00:00:00Z");
  renewal.setMonth(renewal.getMonth() + 1);
  return {
    renewal,
    endOfMonth: new Date(2028, 2, 0),
    daysLeft: Math.ceil((renewal - Date.UTC(2026, 1, 10, 12)) / DAY),
  };
}

export function addsBusinessDays() {
  const due = new Date(PLACED_AT);
  for (let remaining = 7; remaining > 0;) {
    due.setUTCDate(due.getUTCDate() + 1);
    if (![0, 6].includes(due.getUTCDay())) remaining--;
  }
  return due.toISOString().slice(0, 10);
}

export function convertsDateToText() {
  const date = new Date(PLACED_AT);
  return [`${date}`, date.toUTCString(), date.toDateString()];
}

export function formatsAmericanTimestampInUtc() {
  const date = { year: "numeric", month: "2-digit", day: "2-digit" };
  const time = { hour: "numeric", minute: "numeric", second: "numeric" };
  return [
    new Date(1e12 + 4e7).toLocaleString("en-US", { timeZone: "UTC" }),
    new Intl.DateTimeFormat("en-US", { ...date, ...time, timeZone: "UTC" }).format(1e12),
  ].map(withPlainSpaces);
}

export function namesMonth() {
  return new Date(PLACED_AT).toLocaleDateString("en-US", { year: "numeric", month: "long", day: "numeric" });
}

export function formatsDateForCustomersLocale() {
  return ["en-GB", "de-DE", "sv-SE"].map((locale) => new Date(PLACED_AT).toLocaleDateString(locale));
}

export function formatsTimeInCustomersZone() {
  return withPlainSpaces(new Date(PLACED_AT).toLocaleString("en-US", { timeZone: "America/New_York" }));
}

export function findsLocalHourAroundClockChange() {
  const format = new Intl.DateTimeFormat("en-US", { timeZone: "Europe/Berlin", hour: "numeric", hourCycle: "h23" });
  return [PLACED_AT, "2026-03-29T01:30:00Z"].map((time) => format.formatToParts(new Date(time)));
}

export function describesRelativeTime() {
  const format = new Intl.RelativeTimeFormat("en", { numeric: "auto" });
  return [format.format(-1, "day"), format.format(3, "week")];
}

export function setsZoneThroughEnvironment() {
  process.env.TZ = "America/New_York";
  const date = new Date(PLACED_AT);
  return [date.getHours(), date.getTimezoneOffset()];
}

export function calculatesInZoneAroundClockChanges() {
  process.env.TZ = "Europe/Berlin";
  const nextDay = new Date("2026-03-28T12:00");
  nextDay.setDate(nextDay.getDate() + 1);
  // The first time doesn't exist, and the second exists twice.
  const dates = [new Date(2026, 2, 29, 2, 30), new Date("October 25, 2026 02:30"), new Date("2026-07-01"), nextDay];
  return dates.map((date) => [date.toISOString(), String(date), date.toLocaleString("de-DE")]);
}

export function rejectsUnknownZone() {
  try {
    return new Intl.DateTimeFormat("en-US", { timeZone: "Europe/Atlantis" }).format(0);
  } catch (error) {
    return error.name;
  }
}

/** The build finds the locales in a handler's strings, so it can't know this one. */
export const formatsDateForUnnamedLocale = () => new Date(PLACED_AT).toLocaleDateString("FI-FI".toLowerCase());

export function measuresElapsedTime() {
  const start = process.hrtime.bigint();
  const elapsed = process.hrtime.bigint() - start;
  return [typeof elapsed, elapsed >= 0n, process.hrtime().length, process.uptime() >= 0];
}
