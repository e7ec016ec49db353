// As much of DER as keys and signatures need. The host checks what it gets.
import { concat } from "../text.js";

export const [INTEGER, BITS, OCTETS, IDENTIFIER, SEQUENCE] = [2, 3, 4, 6, 0x30];

/** Returns the values that follow each other in `bytes`, as `{ tag, content }`. */
export function readValues(bytes) {
  const values = [];
  for (let at = 0; at < bytes.length; ) {
    const tag = bytes[at++];
    let length = bytes[at++];
    if (length > 0x80) length = bytes.subarray(at, (at += length - 0x80)).reduce((sum, byte) => sum * 256 + byte, 0);
    if (!(at + length <= bytes.length)) throw new DOMException("invalid key or signature: its DER is incomplete", "DataError");
    values.push({ tag, content: bytes.subarray(at, (at += length)) });
  }
  return values;
}

export const readSequence = (bytes) => readValues(readValues(bytes)[0].content);

export function write(tag, ...parts) {
  const content = concat(parts.map((part) => new Uint8Array(part)));
  const { length } = content;
  return concat([[tag], length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff], content]);
}

export const withoutZeros = (bytes) => bytes.subarray(bytes.findIndex((byte, at) => byte !== 0 || at === bytes.length - 1));

/** Writes a sequence of numbers that aren't negative. */
export function writeNumbers(numbers) {
  return write(SEQUENCE, ...numbers.map(withoutZeros).map((bytes) => write(INTEGER, bytes[0] & 0x80 ? [0] : [], bytes)));
}
