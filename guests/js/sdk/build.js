// Builds a component: node sdk/build.js HANDLER COMPONENT
import { writeFileSync } from "node:fs";
import { SourceMap } from "node:module";

import { componentize } from "componentize-qjs";
import { build } from "esbuild";

import { addAdvice } from "./advice.js";
import { translateStack } from "./stack.js";

/** The files that stack traces leave out. */
const LIBRARY = /^(<stdin>|pumphouse\.js|sdk\/)|node_modules\/core-js\//;

const [handler, output] = process.argv.slice(2);
const noExport = `${handler} must export a function with the name "handle"`;
const { lines, map } = await bundle();
const places = findPlaces(lines, map);
const code = lines.map((text, line) => markDestructuring(text, line, map)).join("\n");
try {
  console.error(`building ${output} (a few seconds)`);
  const jsSource = `${code}\nfunction sourcePlaces() { return ${JSON.stringify(places)}; }`;
  const { component } = await componentize({ witPath: "wit", world: "javascript", jsSource, sync: true });
  writeFileSync(output, component);
} catch (error) {
  fail(translateStack(addAdvice(error.message), places).replace(/^.*module evaluation: /s, ""));
}

function fail(reason) {
  console.error(`can't build ${output}: ${reason}`);
  process.exit(1);
}

/** Joins the handler, its imports and this library into one module. */
async function bundle() {
  const contents = `
    import { answer } from "./sdk/main.js";
    import { handle } from ${JSON.stringify(`./${handler}`)};
    if (typeof handle !== "function") throw new Error(${JSON.stringify(noExport)});
    export const incomingHandler = { handle: (fields) => answer(handle, fields) };`;
  // See event-loop.js.
  const unsupported = ["async-await", "async-generator", "for-await", "top-level-await", "dynamic-import", "using"];
  const { outputFiles, warnings } = await build({
    stdin: { contents, resolveDir: "." },
    bundle: true,
    format: "esm",
    target: "es2024",
    supported: Object.fromEntries(unsupported.map((feature) => [feature, false])),
    external: ["wasi:*", "pumphouse:*"],
    outfile: "bundle.js",
    sourcemap: "external",
    write: false,
    logLevel: "silent",
  }).catch(({ errors }) => fail(errors.map(explain).join("\n")));
  for (const warning of warnings) console.error(`warning: ${explain(warning)}`);
  const file = (ending) => outputFiles.find(({ path }) => path.endsWith(ending)).text;
  return { lines: file(".js").split("\n"), map: new SourceMap(JSON.parse(file(".map"))) };
}

function explain({ text, location, notes }) {
  if (location?.file === "<stdin>" && text.includes('"handle"')) return noExport;
  const needsNode = notes.some((note) => note.text.includes("built into node"));
  const advice = needsNode ? ": a handler can't use Node's modules, see README.md" : "";
  return text + advice + (location ? ` (${location.file}:${location.line})` : "");
}

/** Creates the table for `translateStack`. Source maps count from 0, stack traces from 1. */
function findPlaces(lines, map) {
  const files = map.payload.sources.filter((file) => !LIBRARY.test(file));
  const numbers = new Map(files.map((file, number) => [file, number]));
  const rows = lines.map((text, line) => {
    const row = [];
    for (const { index } of text.matchAll(/\w+/g)) {
      const { generatedLine, originalSource, originalLine } = map.findEntry(line, index);
      if (generatedLine === line && numbers.has(originalSource) && row.at(-1)?.[2] !== originalLine + 1) {
        row.push([index + 1, numbers.get(originalSource), originalLine + 1]);
      }
    }
    return row.length > 0 ? `${line + 1}=${JSON.stringify(row)}\n` : "";
  });
  return { files, places: `\n${rows.join("")}` };
}

/**
 * QuickJS reports an error in `const { a } = b` at the previous statement, so this puts a statement on the same line.
 * It replaces indentation to keep the columns. The source map tells code from the lines of a long string.
 */
function markDestructuring(text, line, map) {
  const indent = /^ {2,}(?=(const|let) [[{])/.exec(text)?.[0].length;
  if (!indent) return text;
  const { generatedLine, generatedColumn } = map.findEntry(line, indent + text.trimStart().indexOf(" ") + 1);
  return generatedLine === line && generatedColumn > indent ? `0;${text.slice(2)}` : text;
}
