// Temporary files and paths.
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import readline from "node:readline";
import { text } from "node:stream/consumers";
import { finished, pipeline } from "node:stream/promises";
import util from "node:util";
import zlib from "node:zlib";

import { collect, errorCodeOf } from "./helpers.js";

/** Calls `use` with a function that returns paths in a new folder. Removes the folder afterwards. */
async function inNewFolder(use) {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "case-"));
  try {
    return await use((name) => path.join(folder, name));
  } finally {
    fs.rmSync(folder, { recursive: true, force: true });
  }
}

export function packsMovesAndRemovesFiles() {
  return inNewFolder(async (at) => {
    fs.mkdirSync(at("a/b"), { recursive: true });
    await fs.promises.writeFile(at("a/b/one"), "one\r\n");
    fs.appendFileSync(at("a/b/one"), "twö\nthree");
    await pipeline(fs.createReadStream(at("a/b/one")), zlib.createGzip(), fs.createWriteStream(at("packed")));
    fs.renameSync(at("packed"), at("a/packed"));

    const results = {
      names: fs.readdirSync(at("."), { recursive: true }).sort(),
      size: fs.statSync(at("a/b/one")).size,
      isDirectory: fs.statSync(at("a")).isDirectory(),
      oldNameExists: fs.existsSync(at("packed")),
      unpacked: zlib.gunzipSync(await util.promisify(fs.readFile)(at("a/packed"))).toString(),
      missing: await errorCodeOf(() => fs.readFileSync(at("missing"))),
      existing: await errorCodeOf(() => fs.writeFileSync(at("a/packed"), "", { flag: "wx" })),
    };
    fs.rmSync(at("."), { recursive: true });
    return { ...results, folderExists: fs.existsSync(at(".")) };
  });
}

export function streamsRangeAndLines() {
  return inNewFolder(async (at) => {
    fs.writeFileSync(at("lines"), "one\r\ntwö\nthree");
    const range = await text(fs.createReadStream(at("lines"), { start: 1, end: 2 }));
    const input = fs.createReadStream(at("lines"), { highWaterMark: 4 });
    return [range, await collect(readline.createInterface({ input, crlfDelay: Infinity }))];
  });
}

export const splitsPaths = () => [path.parse("/a/b.tar.gz"), path.relative("/a/b", "/a/c")];

export function detectsPathTraversal() {
  const names = ["report.pdf", "../secret", "a/../b.txt", "/etc/passwd"];
  return names.map((name) => path.resolve("/uploads", name).startsWith(`/uploads${path.sep}`));
}

export function writesCsvReport() {
  return inNewFolder(async (at) => {
    const report = fs.createWriteStream(at("report.csv"));
    report.write("\ufeffname;total\r\n");
    report.write("Zoë;12,50\r\n");
    await finished(report.end());
    return [report.bytesWritten, await fs.promises.readFile(at("report.csv"), "utf8")];
  });
}

export function replacesFileAtomically() {
  return inNewFolder(async (at) => {
    await fs.promises.writeFile(at("state.json"), '{"offset":1}');
    const file = await fs.promises.open(at("state.tmp"), "w");
    await file.writeFile('{"offset":2}');
    await file.sync();
    await file.close();
    await fs.promises.rename(at("state.tmp"), at("state.json"));
    return [await fs.promises.readdir(at(".")), await fs.promises.readFile(at("state.json"), "utf8")];
  });
}

export function readsFileHeader() {
  return inNewFolder(async (at) => {
    await fs.promises.writeFile(at("upload"), "%PDF-1.7 content");
    const file = await fs.promises.open(at("upload"));
    const { bytesRead, buffer } = await file.read(Buffer.alloc(3), 0, 3, 1);
    await file.close();
    return [bytesRead, buffer.toString("ascii")];
  });
}

export function copiesAndListsFolder() {
  return inNewFolder(async (at) => {
    await fs.promises.mkdir(at("inbox/scans"), { recursive: true });
    await fs.promises.writeFile(at("inbox/order.json"), "{}");
    await fs.promises.cp(at("inbox"), at("archive"), { recursive: true });
    const entries = await fs.promises.readdir(at("archive"), { withFileTypes: true });
    return entries.map((entry) => [entry.name, entry.isFile()]).sort();
  });
}

export function readsModificationTime() {
  return inNewFolder(async (at) => {
    const modified = new Date("2026-01-02T03:04:05Z");
    await fs.promises.writeFile(at("export"), "");
    await fs.promises.utimes(at("export"), modified, modified);
    return (await fs.promises.stat(at("export"))).mtime;
  });
}

export function describesMissingFile() {
  return inNewFolder(async (at) => {
    const error = await fs.promises.unlink(at("missing")).catch((failure) => failure);
    return [error.code, error.syscall, error.message.replace(at("missing"), "FILE")];
  });
}

export function archivesWithBrotli() {
  return inNewFolder((at) => {
    fs.writeFileSync(at("events.br"), zlib.brotliCompressSync('{"id":1}\n{"id":2}\n'));
    return zlib.brotliDecompressSync(fs.readFileSync(at("events.br"))).toString();
  });
}

/** graceful-fs, which many packages use, extends the streams like this. */
export function extendsStreamWithoutClass() {
  function PatientStream(...values) {
    fs.WriteStream.apply(this, values);
  }
  Object.setPrototypeOf(PatientStream.prototype, fs.WriteStream.prototype);

  return inNewFolder(async (at) => {
    const flags = fs.constants.O_WRONLY | fs.constants.O_CREAT;
    await new Promise((resolve) => new PatientStream(at("report.txt"), { flags }).end("done", resolve));
    return fs.readFileSync(at("report.txt"), "utf8");
  });
}
