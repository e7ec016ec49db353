// ReadableStream and the other web streams. They come from a package, to which we add `TextDecoderStream` and
// `TextEncoderStream`.
import { TransformStream } from "web-streams-polyfill";

export * from "web-streams-polyfill";

export class TextDecoderStream extends TransformStream {
  constructor(encoding, options) {
    const decoder = new TextDecoder(encoding, options);
    const emit = (text, output) => void (text !== "" && output.enqueue(text));
    super({
      transform: (bytes, output) => emit(decoder.decode(bytes, { stream: true }), output),
      flush: (output) => emit(decoder.decode(), output),
    });
  }
}

export class TextEncoderStream extends TransformStream {
  constructor() {
    // A chunk may end with the first half of a surrogate pair. It waits here, because alone it would become U+FFFD.
    let rest = "";
    const emit = (text, output) => void (text !== "" && output.enqueue(new TextEncoder().encode(text)));
    super({
      transform(chunk, output) {
        const text = rest + chunk;
        rest = /[\ud800-\udbff]/.test(text.slice(-1)) ? text.slice(-1) : "";
        emit(text.slice(0, text.length - rest.length), output);
      },
      flush: (output) => emit(rest, output),
    });
  }
}
