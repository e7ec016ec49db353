// Strings, encodings and sorting.
import { StringDecoder } from "node:string_decoder";

import { errorNameOf } from "./helpers.js";

export function encodesAndDecodesUtf8() {
  const long = "\ufeffa%41é中😀\ud800".repeat(3000);
  const bytes = new TextEncoder().encode(long);
  const decoder = new TextDecoder();
  return {
    length: bytes.length,
    isRestored: decoder.decode(bytes.buffer) === long.slice(1).toWellFormed(),
    byteByByte: Array.from(bytes.subarray(0, 30), (byte) => decoder.decode(Uint8Array.of(byte), { stream: true })),
  };
}

export async function decodesInvalidUtf8() {
  const decoder = new TextDecoder();
  const edges = [0x41, 0x80, 0x90, 0xa0, 0xc0, 0xc2, 0xe0, 0xed, 0xf0, 0xf4, 0xf8];
  const pairs = edges.flatMap((first) => edges.map((second) => [first, second]));
  const sequences = pairs.flatMap((pair) => [pair, [...pair, 0x80], [...pair, 0x80, 0xbf]]);
  return {
    replaced: sequences.map((sequence) => decoder.decode(Uint8Array.from(sequence))).join(),
    fatal: await errorNameOf(() => new TextDecoder("utf8", { fatal: true }).decode(Uint8Array.of(0xff))),
  };
}

export function convertsBuffers() {
  const bytes = Buffer.from("é中😀?>\ud800");
  const encodings = ["hex", "base64", "base64url", "latin1", "ascii", "utf8"];
  const decoder = new StringDecoder();
  const long = "a😀".repeat(100_000);
  return {
    encoded: encodings.map((name) => [bytes.toString(name), Buffer.from(bytes.toString(name), name)]),
    irregularBase64: ["YQ", "YW\nJj", "YQ==YQ==", "-_8", "Y"].map((digits) => Buffer.from(digits, "base64")),
    irregularHex: Buffer.from("61zz", "hex"),
    part: bytes.toString("utf8", 2, 5),
    byteLength: Buffer.byteLength("中"),
    subarrayIsBuffer: Buffer.isBuffer(bytes.subarray(1)),
    index: bytes.indexOf("?"),
    byteByByte: Array.from(bytes, (byte) => decoder.write(Buffer.of(byte))),
    longIsRestored: Buffer.from(long).toString() === long,
  };
}

export const decodesWindows1252 = () => new TextDecoder("windows-1252").decode(Uint8Array.of(0x4a, 0x6f, 0x73, 0xe9));

export function decodesUtf16Export() {
  const bytes = Buffer.from("\ufeffname\tZoë", "utf16le");
  return new TextDecoder("utf-16le").decode(bytes);
}

export function sortsAsciiWords() {
  return ["b", "B", "a-b", "a_b", "Ab", "ab", "a", "10", "9", "a b"].sort((a, b) => a.localeCompare(b, "en-US"));
}

export const sortsAccentedNames = () => ["Zoë", "Joseph", "José", "Émile", "adam"].sort((a, b) => a.localeCompare(b));

export function sortsNumberedFiles() {
  return ["page10.pdf", "page2.pdf", "Page1.pdf"].sort(new Intl.Collator("en", { numeric: true }).compare);
}

export function makesSlug() {
  const unaccented = "Crème Brûlée & Café № 5".normalize("NFKD").replace(/\p{Diacritic}/gu, "");
  return unaccented.toLowerCase().replace(/[^a-z0-9]+/g, "-");
}

export function sortsByLanguage() {
  const names = ["Zorn", "Ärlig", "arnold", "Aron"];
  const ignoresAccents = "resume".localeCompare("Résumé", undefined, { sensitivity: "base" });
  return [...["de", "sv"].map((locale) => names.toSorted(Intl.Collator(locale).compare)), ignoresAccents];
}

export const namesCountry = () => new Intl.DisplayNames("de", { type: "region" }).of("FR");

export const changesCase = () => ["Straße".toUpperCase(), "ΟΔΟΣ".toLowerCase(), "istanbul".toLocaleUpperCase("tr")];

export function shortensWithoutSplittingEmoji() {
  const characters = Array.from(new Intl.Segmenter("en").segment("Hi 👩‍👩‍👧 and 🇩🇪!"), ({ segment }) => segment);
  return characters.slice(0, 4).join("");
}

export const listsItems = () => new Intl.ListFormat("en").format(["a shirt", "two hats", "socks"]);

export function choosesPluralForm() {
  const rules = new Intl.PluralRules("en-US");
  return [0, 1, 2].map((count) => `${count} ${rules.select(count) === "one" ? "item" : "items"}`);
}

export function fillsHtmlTemplate() {
  const entities = { "&": "&amp;", "<": "&lt;", ">": "&gt;" };
  const escape = (value) => String(value).replace(/[&<>]/g, (character) => entities[character]);
  const values = { name: "Tom & <Jerry>", total: "$10" };
  return "<p>{{ name }} owes {{total}}</p>".replace(/{{\s*(\w+)\s*}}/g, (_, key) => escape(values[key]));
}

export function extractsOrderReferences() {
  const matches = "Re: DE-1042 and US-77 (card 4242424242424242)".matchAll(/(?<country>[A-Z]{2})-(?<id>\d+)/g);
  return Array.from(matches, (match) => ({ ...match.groups, index: match.index }));
}

export function parsesCsvLine() {
  const fields = '7,"Müller, Anna","said ""hi""",,9.50'.split(/,(?=(?:[^"]*"[^"]*")*[^"]*$)/);
  return fields.map((field) => field.replace(/^"|"$/g, "").replaceAll('""', '"'));
}

export function decodesBase64Payload() {
  const encoded = btoa(encodeURIComponent(JSON.stringify({ city: "Zürich", note: "50% off" })));
  return [encoded, JSON.parse(decodeURIComponent(atob(encoded)))];
}

export function decodesOtherEncodingsInParts() {
  const samples = { shift_jis: "93fa967b", "utf-16le": "fffe61003dd800de", "iso-8859-2": "b3f364bc" };
  return Object.entries(samples).map(([label, hex]) => {
    const decoder = new TextDecoder(label);
    const parts = Array.from(Buffer.from(hex, "hex"), (byte) => decoder.decode(Buffer.of(byte), { stream: true }));
    return [decoder.encoding, parts.join("") + decoder.decode()];
  });
}

export function decodesLargeFileInOtherEncoding() {
  const text = `a${"😀".repeat(100_000)}`;
  return new TextDecoder("utf-16le").decode(Buffer.from(text, "utf16le")) === text;
}

export async function reportsInvalidBytesOfOtherEncoding() {
  const decodeStrictly = () => new TextDecoder("utf-16le", { fatal: true }).decode(Buffer.of(1));
  return [await errorNameOf(decodeStrictly), new TextDecoder("utf-16le").decode(Buffer.of(1))];
}
