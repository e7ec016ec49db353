// Decodes and formats the bodies of messages, and escapes invisible characters.

const BYTES_PER_LINE = 16;

/** Deeper levels aren't indented further, or a small body could become a huge text. */
const MAX_INDENT = 16;

/** Control, bidi and zero-width characters, and all spaces except the three usual ones. */
export const INVISIBLE = /((?:(?![ \n\t])[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800])+)/u;

const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g;

/** Writes each character as the commands do, such as `\u{202e}`. */
export function escapeAll(text) {
  return Array.from(text, (it) => `\\u{${it.codePointAt(0).toString(16)}}`).join("");
}

export function utf8(text) {
  return new TextEncoder().encode(text);
}

/** The exact body of a message in the API's format. */
export function bodyBytes(message) {
  if (message.body_base64 == null) return utf8(message.body ?? "");

  const binary = atob(message.body_base64);
  return new Uint8Array(binary.length).map((_, index) => binary.charCodeAt(index));
}

export function toBase64(bytes) {
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
}

export function hexByte(byte) {
  return byte.toString(16).padStart(2, "0");
}

/** Like `hexdump -C`, for the bytes from `start` to `end`. */
export function hexDump(bytes, start, end) {
  const printable = (byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : ".");
  const lines = [];

  for (let offset = start; offset < Math.min(end, bytes.length); offset += BYTES_PER_LINE) {
    const line = Array.from(bytes.subarray(offset, offset + BYTES_PER_LINE));
    const digits = line
      .map(hexByte)
      .join(" ")
      .padEnd(BYTES_PER_LINE * 3);
    lines.push(
      `${offset.toString(16).padStart(8, "0")}  ${digits} ${line.map(printable).join("")}`,
    );
  }
  return lines.join("\n");
}

export function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/**
 * Indents JSON, and changes only its whitespace. Parsing it and calling `JSON.stringify` would
 * round large numbers and drop repeated keys.
 */
export function indentJson(text) {
  let depth = 0;
  const newLine = (change) => `\n${"  ".repeat(Math.min((depth += change), MAX_INDENT))}`;

  return text.replace(JSON_TOKEN, (token) => {
    if (token === "{" || token === "[") return token + newLine(1);
    if (token === "}" || token === "]") return newLine(-1) + token;
    if (token === ",") return token + newLine(0);
    return token === ":" ? ": " : token.trim();
  });
}

/**
 * Saves a file. The binary media type keeps the browser from showing the file as a page of this
 * site, where its scripts could read the token.
 */
export function download(name, parts) {
  const href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
