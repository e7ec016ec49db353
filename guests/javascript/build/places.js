// Turns a source map into the table with which engine/stack.js translates stack traces. An instance can search that
// table as it is, while a source map would have to be decoded first.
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

  // A source map has `;` between the bundle's lines, and `,` between the segments of a line. A segment's numbers are
  // differences from the previous segment.
  mappings.split(";").forEach((segments, line) => {
    let column = 1;
    for (const segment of segments.split(",")) {
      const [columnStep = 0, fileStep, lineStep] = decode(segment);
      column += columnStep;
      if (fileStep === undefined) continue;

      file += fileStep;
      sourceLine += lineStep;
      const isFirstOfLine = rows.at(-4) !== line + 1;
      if (fileStep !== 0 || lineStep !== 0 || isFirstOfLine) rows.push(line + 1, column, file, sourceLine);
    }
  });

  // Removes the folders above a package, so that the component doesn't reveal paths of the build machine.
  const files = sources.map((source) => source.replace(/^(?!external[:-]).*node_modules\//, "node_modules/"));
  fs.writeFileSync(`${name}.files`, JSON.stringify(files));
  fs.writeFileSync(`${name}.places`, Uint32Array.from(rows));
}

/**
 * Decodes a segment's numbers (Base64 VLQ). A digit carries five bits of a number, and its sixth bit says that more
 * digits follow. The lowest bit of the whole number is its sign.
 */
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
