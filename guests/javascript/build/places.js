// Creates the table with which runtime/stack.js translates stack traces.
import fs from "node:fs";

const DIGITS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/**
 * Writes `NAME.files`, a list in JSON, and `NAME.places`, sorted rows of four 32-bit numbers: a line and a column of the
 * bundle, and the file and the line that it came from.
 */
export function writePlaces(name, sourceMap) {
  const { sources, mappings } = JSON.parse(sourceMap);
  const rows = [];
  let [file, sourceLine] = [0, 1];

  mappings.split(";").forEach((segments, line) => {
    let column = 1;
    for (const segment of segments.split(",")) {
      const [columns = 0, files, lines] = decode(segment);
      column += columns;
      if (files === undefined) continue;

      file += files;
      sourceLine += lines;
      if (files !== 0 || lines !== 0 || rows.at(-4) !== line + 1) rows.push(line + 1, column, file, sourceLine);
    }
  });

  // The folders above a package say something about this machine.
  const files = sources.map((source) => source.replace(/^(?!external[:-]).*node_modules\//, "node_modules/"));
  fs.writeFileSync(`${name}.files`, JSON.stringify(files));
  fs.writeFileSync(`${name}.places`, Uint32Array.from(rows));
}

/** A source map's numbers have five bits in each digit. The sixth says that more follow, and the lowest is the sign. */
function decode(segment) {
  const numbers = [];
  let [value, shift] = [0, 0];
  for (const character of segment) {
    const digit = DIGITS.indexOf(character);
    value |= (digit & 31) << shift;
    shift += 5;
    if (digit < 32) {
      numbers.push(value & 1 ? -(value >>> 1) : value >>> 1);
      value = shift = 0;
    }
  }
  return numbers;
}
