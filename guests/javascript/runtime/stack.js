// Rewrites stack traces so that they name source files instead of bundles. build/places.js writes the tables.
import { readFile } from "./files.js";
import { snapshot } from "./snapshot.js";
import { decode } from "./text.js";

const FRAME = /(?:^|\n) {4}at (?:(.*) \((<input>|\/?(?:runtime|libraries|main)\.js):(\d+):(\d+)\)|.* \(native\)|<input>.*)/g;

const tables = {};

/** Also removes the frames of the engine and of this runtime. */
export function translateStack(text) {
  if (snapshot.isBuilding || !text.includes("    at ")) return text;

  return text.replace(FRAME, (_, caller, script, line, column) => {
    const bundle = script === "<input>" ? "handler" : script?.endsWith("libraries.js") && "libraries";
    const place = bundle && findPlace((tables[bundle] ??= readTable(bundle)), Number(line), Number(column));
    if (!place) return "";
    return `\n    at ${caller === "<anonymous>" || caller.includes("/") ? place : `${caller} (${place})`}`;
  });
}

function readTable(bundle) {
  const files = JSON.parse(decode(readFile(`/.pumphouse/${bundle}.files`)));
  return { files, rows: new Uint32Array(readFile(`/.pumphouse/${bundle}.places`).buffer) };
}

function findPlace({ files, rows }, line, column) {
  // Finds the first row after the position.
  let [low, high] = [0, rows.length / 4];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((rows[middle * 4] - line || rows[middle * 4 + 1] - column) <= 0) low = middle + 1;
    else high = middle;
  }

  const row = [low - 1, low].find((row) => rows[row * 4] === line);
  const file = files[rows[row * 4 + 2]];
  return file && !/^(<stdin>|external[:-])/.test(file) && `${file}:${rows[row * 4 + 3]}`;
}

/** Loggers read `error.stack` themselves. Translating only then keeps errors cheap that are just caught. */
export function translateStackProperty() {
  const { get, set } = Object.getOwnPropertyDescriptor(Error.prototype, "stack");
  Object.defineProperty(Error.prototype, "stack", {
    set,
    get() {
      const stack = get.call(this);
      const isEngines = typeof stack === "string" && (stack === "" || stack.startsWith("    at "));
      return isEngines ? Error.prototype.toString.call(this) + translateStack(stack).trimEnd() : stack;
    },
  });
}
