// Bundles the page into `public/`. With `--check`, it only fails if those files are out of date.

import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

import { buildSync } from "esbuild";

const LIBRARIES = ["htm", "preact", "uplot"];
const BANNER = "/* Written by `npm run build`. licenses.txt has the licenses of the libraries. */";

process.chdir(fileURLToPath(new URL(".", import.meta.url)));

const { outputFiles } = buildSync({
  absWorkingDir: process.cwd(),
  entryPoints: { app: "app.js", styles: "styles/all.css" },
  outdir: "public",
  banner: { js: BANNER, css: BANNER },
  bundle: true,
  minify: true,
  format: "esm",
  write: false,
});

const license = (name) => `${name}\n\n${readFileSync(`node_modules/${name}/LICENSE`, "utf8")}`;
const licenses = { path: "public/licenses.txt", text: LIBRARIES.map(license).join("\n\n") };

for (const { path, text } of [...outputFiles, licenses]) {
  if (!process.argv.includes("--check")) {
    writeFileSync(path, text);
  } else if (readFileSync(path, "utf8") !== text) {
    console.error(`${path} is out of date; run \`npm run build\` in host/admin/ui`);
    process.exitCode = 1;
  }
}
