// Node's streams come from the package `readable-stream`, which lacks the conversions to and from web streams.
import Stream from "readable-stream/lib/stream.js";

const { Readable, Writable } = Stream;

Readable.fromWeb = (stream, options) => Readable.from(stream, { objectMode: false, ...options });
Readable.toWeb = (stream) => ReadableStream.from(stream);

Writable.fromWeb = function (stream, options) {
  const writer = stream.getWriter();
  const report = (promise, done) => void promise.then(() => done(), done);
  return new Writable({
    ...options,
    write: (chunk, _, done) => report(writer.write(chunk), done),
    final: (done) => report(writer.close(), done),
    destroy: (error, done) => (error ? writer.abort(error).then(() => done(error), done) : done()),
  });
};

Writable.toWeb = function (stream) {
  const wait = (start) => new Promise((resolve, reject) => start((error) => (error ? reject(error) : resolve())));
  return new WritableStream({
    start: (output) => void stream.on("error", (error) => output.error(error)),
    write: (chunk) => wait((done) => stream.write(chunk, done)),
    close: () => wait((done) => stream.end(done)),
    abort: (error) => void stream.destroy(error),
  });
};

export default Stream;

const blob = async (stream) => new Blob(await Array.fromAsync(stream));
const arrayBuffer = async (stream) => (await blob(stream)).arrayBuffer();
const text = async (stream) => new TextDecoder().decode(await arrayBuffer(stream));

export const consumers = {
  arrayBuffer,
  blob,
  text,
  buffer: async (stream) => Buffer.from(await arrayBuffer(stream)),
  json: async (stream) => JSON.parse(await text(stream)),
};
