// Streams and compression.
import { Readable, Transform } from "node:stream";
import { buffer, text } from "node:stream/consumers";
import util from "node:util";
import zlib from "node:zlib";

import { collect, errorCodeOf } from "./helpers.js";

export async function transformsNodeAndWebStreams() {
  const upper = new Transform({ transform: (chunk, _, done) => done(null, String(chunk).toUpperCase()) });
  const converted = Readable.toWeb(Readable.fromWeb(new Blob(["é"]).stream()));
  return [
    await text(Readable.from(["a", "b"]).pipe(upper)),
    await collect(converted.pipeThrough(new TextDecoderStream())),
  ];
}

export async function compressesAndChecksData() {
  const packed = zlib.gzipSync("hello ".repeat(20_000));
  const damaged = Buffer.from(packed).fill(0, packed.length - 8, packed.length - 4);
  return {
    twoMembers: zlib.gunzipSync(Buffer.concat([packed, packed])).length,
    twoStreamedMembers: (await buffer(Readable.from([packed, packed]).pipe(zlib.createGunzip()))).length,
    raw: zlib.inflateRawSync(zlib.deflateRawSync("raw")).toString(),
    detected: (await util.promisify(zlib.unzip)(zlib.deflateSync("either"))).toString(),
    checksums: [zlib.crc32("checked"), zlib.crc32(Buffer.alloc(600_000), 0x90000000)],
    damaged: await errorCodeOf(() => zlib.gunzipSync(damaged)),
    truncated: await errorCodeOf(() => zlib.gunzipSync(packed.subarray(0, -3))),
    plain: await errorCodeOf(() => zlib.gunzipSync("plain text")),
  };
}
