// Numbers, times and sizes for people.

const NUMBER = new Intl.NumberFormat("en-US", { maximumFractionDigits: 1 });
const COMPACT = new Intl.NumberFormat("en-US", { notation: "compact" });

const MINUTE = { hour: "2-digit", minute: "2-digit", hourCycle: "h23" };
const SECOND = { ...MINUTE, second: "2-digit" };
const TIME_OF_DAY = new Intl.DateTimeFormat("en-US", MINUTE);
const DATE_TIME = new Intl.DateTimeFormat("en-US", { ...SECOND, month: "short", day: "numeric" });

const SIZE_UNITS = ["B", "KiB", "MiB", "GiB"];

export const number = (value) => NUMBER.format(value);
export const compact = (value) => COMPACT.format(value);
export const timeOfDay = (time) => TIME_OF_DAY.format(time);
export const dateTime = (time) => DATE_TIME.format(time);
export const sum = (values) => values.reduce((total, value) => total + value, 0);
export const shortDigest = (digest) => digest.slice(0, 12);
export const capitalize = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** Such as "1 host" and "1,204 hosts". */
export function count(value, singular, plural = `${singular}s`) {
  return `${number(value)} ${value === 1 ? singular : plural}`;
}

export function deadLetters(value) {
  return count(value, "dead letter");
}

export function rate(perSecond) {
  if (perSecond > 0 && perSecond < 0.1) return "<0.1/s";
  return `${number(perSecond < 10 ? perSecond : Math.round(perSecond))}/s`;
}

export function duration(seconds) {
  if (seconds < 120) return `${Math.max(0, Math.floor(seconds))} s`;
  if (seconds < 7_200) return `${Math.floor(seconds / 60)} min`;
  return `${number(Math.floor(seconds / 3_600))} h`;
}

/** Such as "0.25 ms", "340 ms" and "2.5 s". */
export function callTime(seconds) {
  if (seconds >= 1) return `${number(seconds)} s`;
  return `${(1_000 * seconds).toFixed(seconds < 0.01 ? 2 : 0)} ms`;
}

export function size(bytes) {
  const power = Math.max(
    0,
    SIZE_UNITS.findLastIndex((_, power) => bytes >= 1024 ** power),
  );
  return `${number(bytes / 1024 ** power)} ${SIZE_UNITS[power]}`;
}

/** Reads a size as the configuration has it, such as "64MiB". NaN if it is something else. */
export function parseSize(text) {
  const [, digits, unit] = text.match(/^([\d.]+) ?(B|[KMG]iB)$/) ?? [];
  return digits * 1024 ** SIZE_UNITS.indexOf(unit);
}

/** Shortens a long text by cutting out its middle. An error's location and advice come last. */
export function shorten(text, maxLength) {
  if (text.length <= maxLength) return text;

  const half = Math.floor(maxLength / 2);
  const end = characterStart(text, text.length - half);
  return `${text.slice(0, characterStart(text, half))}…${text.slice(end)}`;
}

/** Moves an index back if it would split a character in two. */
export function characterStart(text, index) {
  return text.codePointAt(index - 1) > 0xffff ? index - 1 : index;
}
