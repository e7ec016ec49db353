// Reads and writes as much of DER, the binary format of keys and signatures, as we need. The host checks what it gets.
//
// A value is a tag that names its type, a length, and the content. A length below 0x80 is one byte. Otherwise, the
// first byte is 0x80 plus the number of bytes that follow and hold the length.
import { concat } from "../text.js";

/**
 * The tags of the types that we use. The content of BITS starts with a byte that counts its unused bits, which is 0 in
 * a key. OCTETS are plain bytes.
 */
export const [INTEGER, BITS, OCTETS, IDENTIFIER, SEQUENCE] = [2, 3, 4, 6, 0x30];

/** Returns the values that follow each other in `bytes`, as `{ tag, content }`. */
export function readValues(bytes) {
  const values = [];
  for (let at = 0; at < bytes.length;) {
    const tag = bytes[at++];
    let length = bytes[at++];
    if (length > 0x80) {
      const size = length - 0x80;
      length = bytes.subarray(at, at + size).reduce((sum, byte) => sum * 256 + byte, 0);
      at += size;
    }
    if (!(at + length <= bytes.length))
      throw new DOMException("invalid key or signature: its DER is incomplete", "DataError");
    values.push({ tag, content: bytes.subarray(at, at + length) });
    at += length;
  }
  return values;
}

export const readSequence = (bytes) => readValues(readValues(bytes)[0].content);

export function write(tag, ...parts) {
  const content = concat(parts.map((part) => new Uint8Array(part)));
  const { length } = content;
  return concat([
    [tag],
    length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff],
    content,
  ]);
}

export const withoutLeadingZeros = (bytes) =>
  bytes.subarray(bytes.findIndex((byte, at) => byte !== 0 || at === bytes.length - 1));

/**
 * Writes a sequence of unsigned numbers. DER reads the first bit as the sign, so a number with that bit set gets a
 * leading zero byte.
 */
export function writeNumbers(numbers) {
  return write(
    SEQUENCE,
    ...numbers.map(withoutLeadingZeros).map((bytes) => write(INTEGER, bytes[0] & 0x80 ? [0] : [], bytes)),
  );
}
