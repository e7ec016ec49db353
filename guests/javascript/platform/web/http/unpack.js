// Decompresses the body of a response, as its header `content-encoding` says.
import { Readable, pipeline } from "readable-stream";

import { createUnzip, gzipSync } from "../../node/zlib.js";

/**
 * The most compressed input that we unpack in one step. It can grow a thousand times, so a larger piece could fill the
 * instance's memory.
 */
const MAX_PIECE_BYTES = 2048;

/** Returns a stream, or the download if nothing needs unpacking. */
export function unpack(download, encoding) {
  // A comma means that there are several layers.
  if (/^(br|zstd)$|,/i.test(encoding)) {
    const error = new TypeError(
      `the response has the encoding "${encoding}", and only one layer of gzip or deflate is supported`,
    );
    return new ReadableStream({ start: (stream) => stream.error(error) });
  }
  if (!/^(gzip|x-gzip|deflate)$/i.test(encoding)) return download;

  // The callback can ignore errors, because the reader gets them from the last stream.
  const unpacked = pipeline(Readable.from(split(download.toStream()), { objectMode: false }), createUnzip(), () => {});
  return ReadableStream.from(unpacked);
}

async function* split(chunks) {
  let isEmpty = true;
  for await (const chunk of chunks) {
    isEmpty &&= chunk.length === 0;
    for (let at = 0; at < chunk.length; at += MAX_PIECE_BYTES) yield chunk.subarray(at, at + MAX_PIECE_BYTES);
  }
  // Some servers name an encoding for an empty body, which isn't valid gzip. We substitute a valid empty file.
  if (isEmpty) yield gzipSync("");
}
