// Rewrites stack traces so that they name source files instead of bundles. build/places.js writes the tables.
import { decode } from "../platform/web/text.js";
import { readFile } from "./files.js";
import { snapshot } from "./snapshot.js";

/**
 * A line of the engine's stack trace. For `at price (libraries.js:12:34)`, the groups are the function, the script, the
 * line and the column. `<input>` is the engine's name for code from `eval`, such as the handler's bundle. Lines
 * without a place, such as `at map (native)`, match without groups.
 */
const FRAME =
  /(?:^|\n) {4}at (?:(.*) \((<input>|\/?(?:runtime|libraries|main)\.js):(\d+):(\d+)\)|.* \(native\)|<input>.*)/g;

/** A row of a table has four numbers: a position in the bundle, and where that came from. Rows are sorted by position. */
const ROW_LENGTH = 4;
const [LINE, COLUMN, SOURCE_FILE, SOURCE_LINE] = [0, 1, 2, 3];

/** The table of each bundle, "handler" or "libraries". Each is read when it is first needed. */
const tables = {};

/** The scripts that `evaluate` has run, each with its `firstLine`. */
const scripts = [];
let nextLine = 1;

/**
 * Runs the handler's bundle, or a module. For a module, `source` has its `file`, and the original `lines` of its code.
 *
 * The engine gives all code from `eval` the same name. So we put as many empty lines before each script as the earlier
 * scripts had lines in total. A line number then identifies the script.
 */
export function evaluate(code, source) {
  if (!source) [scripts.length, nextLine] = [0, 1];
  const firstLine = nextLine;
  scripts.push({ firstLine, ...source });
  for (let at = 0; at >= 0; at = code.indexOf("\n", at + 1)) nextLine++;

  // Calling `eval` indirectly runs the code in the global scope, where it can't see our variables.
  return (0, eval)("\n".repeat(firstLine - 1) + code);
}

/** The prototype of the objects that `Error.prepareStackTrace` gets (https://v8.dev/docs/stack-trace-api). */
Error.prepareStackTrace = (_, callSites) => callSites;
export const callSite = Object.getPrototypeOf(new Error().stack[0]);
Error.prepareStackTrace = undefined;
const { getFileName, getLineNumber, getColumnNumber } = callSite;

/** Returns a call site's script, line and column in a bundle, for `translatePlace`. */
export const positionOf = (site) => [getFileName.call(site), getLineNumber.call(site), getColumnNumber.call(site)];

/** Returns a place such as `handler.js:17`, unless the position is in the runtime or in generated code. */
export function translatePlace(script, line, column) {
  if (snapshot.isBuilding) return undefined;

  const module = script === "<input>" && scripts.findLast(({ firstLine }) => firstLine <= line);
  if (module?.file) {
    const sourceLine = module.lines[line - module.firstLine];
    return sourceLine ? `${module.file}:${sourceLine}` : undefined;
  }
  const bundle = script === "<input>" ? "handler" : script?.endsWith("libraries.js") && "libraries";
  return bundle ? findPlace((tables[bundle] ??= readTable(bundle)), line, column) : undefined;
}

/** Rewrites the places in a stack trace, and removes the frames of the engine and of this runtime. */
export function translateStack(text) {
  if (snapshot.isBuilding || !text.includes("    at ")) return text;

  return text.replace(FRAME, (_, caller, script, line, column) => {
    const place = translatePlace(script, Number(line), Number(column));
    if (!place) return "";
    // esbuild wraps a module in a function that is named after its path. That name would only repeat the place.
    const isNamed = caller !== "<anonymous>" && !/\/|\.[cm]?[jt]s$/.test(caller);
    return `\n    at ${isNamed ? `${caller} (${place})` : place}`;
  });
}

function readTable(bundle) {
  const files = JSON.parse(decode(readFile(`/.pumphouse/${bundle}.files`)));
  return { files, rows: new Uint32Array(readFile(`/.pumphouse/${bundle}.places`).buffer) };
}

function findPlace({ files, rows }, line, column) {
  const cell = (row, field) => rows[row * ROW_LENGTH + field];

  // A binary search for the first row after the position.
  let [low, high] = [0, rows.length / ROW_LENGTH];
  while (low < high) {
    const middle = (low + high) >>> 1;
    const order = cell(middle, LINE) - line || cell(middle, COLUMN) - column;
    if (order <= 0) low = middle + 1;
    else high = middle;
  }

  // Use the last row at or before the position. If that row is for an earlier line, use this line's first row.
  const row = [low - 1, low].find((row) => cell(row, LINE) === line);
  const file = files[cell(row, SOURCE_FILE)];
  return file && !/^(<stdin>|%3Cstdin%3E|external[:-]|generated:)/.test(file) && `${file}:${cell(row, SOURCE_LINE)}`;
}

/**
 * Translates `error.stack`, because loggers read that themselves. It happens in a getter, so an error that is only
 * caught costs nothing extra.
 */
export function translateStackProperty() {
  const { get, set } = Object.getOwnPropertyDescriptor(Error.prototype, "stack");
  Object.defineProperty(Error.prototype, "stack", {
    set,
    get() {
      const stack = get.call(this);
      // The engine's text lacks Node's first line, `TypeError: …`. A text that a library has assigned stays as it is.
      const isFromEngine = typeof stack === "string" && (stack === "" || stack.startsWith("    at "));
      return isFromEngine ? Error.prototype.toString.call(this) + translateStack(stack).trimEnd() : stack;
    },
  });
}
