// Unpacks the body of a response.
import { Readable, pipeline } from "readable-stream";

import { createUnzip } from "../../node/zlib.js";

/** Returns a stream, or the download if nothing needs unpacking. */
export function unpack(download, encoding) {
  if (/^(br|zstd)$|,/i.test(encoding)) {
    const error = new TypeError(`the response has the encoding "${encoding}", and only gzip and deflate are supported`);
    return new ReadableStream({ start: (stream) => stream.error(error) });
  }
  if (!/^(gzip|x-gzip|deflate)$/i.test(encoding)) return download;

  // Readers get the errors from the last stream.
  const unpacked = pipeline(Readable.from(download.toStream(), { objectMode: false }), createUnzip(), () => {});
  return ReadableStream.from(unpacked);
}
