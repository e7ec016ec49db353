// Unpacks the body of a response.
import { Readable, pipeline } from "readable-stream";

import { createUnzip } from "../../node/zlib.js";

/** A piece is unpacked in one step, and can grow a thousand times. */
const MAX_PIECE_BYTES = 2048;

/** Returns a stream, or the download if nothing needs unpacking. */
export function unpack(download, encoding) {
  if (/^(br|zstd)$|,/i.test(encoding)) {
    const error = new TypeError(`the response has the encoding "${encoding}", and only gzip and deflate are supported`);
    return new ReadableStream({ start: (stream) => stream.error(error) });
  }
  if (!/^(gzip|x-gzip|deflate)$/i.test(encoding)) return download;

  // Readers get the errors from the last stream.
  const unpacked = pipeline(Readable.from(split(download.toStream()), { objectMode: false }), createUnzip(), () => {});
  return ReadableStream.from(unpacked);
}

async function* split(chunks) {
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += MAX_PIECE_BYTES) yield chunk.subarray(at, at + MAX_PIECE_BYTES);
  }
}
