// Builds the command lines that the page shows next to its actions. People paste them into a shell,
// and an attacker can choose their values with a crafted link, so every value is quoted.

import { hexByte, INVISIBLE, utf8 } from "./bytes.js";

/** Such as `command("rollback", { handler: "acme/billing" }, ["7"])`. Skips empty options. */
export function command(name, options = {}, values = []) {
  const flags = Object.entries(options)
    .flatMap(([name, values]) => [values].flat().map((value) => [name, value]))
    .filter(([, value]) => value)
    .map(flag);
  const words = values.map(quote);

  const looksLikeFlag = values.some((value) => value.startsWith("-"));
  const rest = looksLikeFlag ? [...flags, "--", ...words] : [...words, ...flags];
  return ["pumphouse", name, ...rest].join(" ");
}

/** For arguments that the host has chosen. */
export function commandOf(words) {
  return ["pumphouse", ...words.map(quote)].join(" ");
}

/** A subcommand of `dead-letters`, for a filter in the API's format. */
export function deadLetterCommand(name, { ids, ...filter }, options = {}) {
  const all = !ids && selectsAll(filter);
  return command(`dead-letters ${name}`, { ...filter, all, ...options }, ids);
}

/**
 * Whether a filter has no condition. `missing` doesn't count as one. It only switches to the dead
 * letters that the host still has copies of, although the broker no longer has them.
 */
export function selectsAll(filter) {
  return Object.keys(filter).every((name) => name === "missing");
}

function flag([name, value]) {
  if (value === true) return `--${name}`;

  const text = String(value);
  return `--${name}${text.startsWith("-") ? "=" : " "}${quote(text)}`;
}

function quote(text) {
  if (/^[\w./:-]+$/.test(text)) return text;

  // A terminal acts on pasted control characters, even between quotes, so write every byte as an
  // escape.
  if (INVISIBLE.test(text) || /[\n\t]/.test(text)) {
    return `$'${Array.from(utf8(text), (byte) => `\\x${hexByte(byte)}`).join("")}'`;
  }

  // Escape backslashes outside the quotes, like single quotes, because the fish shell treats them
  // as escapes even inside.
  return `'${text.replace(/['\\]/g, "'\\$&'")}'`;
}
