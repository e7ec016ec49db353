// The part of node:readline that reads a stream line by line.
import Stream from "./stream.js";

export function createInterface(options) {
  const input = options.input ?? options;
  const lines = Stream.Readable.from(split(input));
  lines.close = () => void lines.destroy();
  // Listening for "data" starts the stream, so we do that only when code listens for "line". Otherwise code that reads
  // with `for await` would miss lines.
  lines.on("newListener", function start(name) {
    if (name === "line") lines.off("newListener", start).on("data", (line) => lines.emit("line", line));
  });
  return lines;
}

async function* split(input) {
  const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
  let rest = "";
  for await (const chunk of input) {
    // We don't split at a carriage return at the very end, because the next chunk may start with its line feed.
    const lines = (rest + (typeof chunk === "string" ? chunk : decoder.decode(chunk, { stream: true }))).split(
      /\r\n|\n|\r(?!$)/,
    );
    rest = lines.pop();
    yield* lines;
  }

  rest += decoder.decode();
  if (rest !== "") yield rest.replace(/\r$/, "");
}
