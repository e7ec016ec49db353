/**
 * Rewrites the stack traces in a text so that they name source files instead of the bundle. Removes the frames of the
 * engine and of this library.
 *
 * `places` comes from build.js. It has a row `line=[[column, file, line in the file], …]` for each line of the bundle
 * that has a source. It's a text because objects would need much more memory.
 */
export function translateStack(text, { files, places }) {
  const frame = /(?:^|\n) {4}at (?:(.*) \(componentize-qjs:user\.js:(\d+):(\d+)\)|.* \(native\)|<input>.*)/g;
  return text.replace(frame, (_, caller, line, column) => {
    const start = places.indexOf(`\n${line}=`);
    if (start < 0) return "";
    const row = JSON.parse(places.slice(places.indexOf("[", start), places.indexOf("\n", start + 1)));
    const [, file, sourceLine] = row.findLast(([from]) => from <= column) ?? row[0];
    const place = `${files[file]}:${sourceLine}`;
    return `\n    at ${caller === "<anonymous>" ? place : `${caller} (${place})`}`;
  });
}
