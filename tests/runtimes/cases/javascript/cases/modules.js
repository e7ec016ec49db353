// Uses Node's modules and returns what they did. A test compares the component's result with Node's.
import assert from "node:assert";
import { AsyncLocalStorage } from "node:async_hooks";
import { tracingChannel } from "node:diagnostics_channel";
import { EventEmitter, on, once } from "node:events";
import fs from "node:fs";
import { isIP } from "node:net";
import os from "node:os";
import path from "node:path";
import punycode from "node:punycode";
import querystring from "node:querystring";
import readline from "node:readline";
import { Readable, Transform } from "node:stream";
import { buffer, text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { StringDecoder } from "node:string_decoder";
import { setTimeout as sleep } from "node:timers/promises";
import url from "node:url";
import util from "node:util";
import zlib from "node:zlib";

const attempt = (action) => new Promise((resolve) => resolve(action())).catch((error) => error.code ?? error.name);

async function collect(items) {
  const all = [];
  for await (const item of items) all.push(item);
  return all;
}

function buffers() {
  const bytes = Buffer.from("é中😀?>\ud800");
  const decoder = new StringDecoder();
  const long = "a😀".repeat(100_000);
  return [
    ["hex", "base64", "base64url", "latin1", "ascii", "utf8"].map((name) => [bytes.toString(name), Buffer.from(bytes.toString(name), name)]),
    ["YQ", "YW\nJj", "YQ==YQ==", "-_8", "Y"].map((digits) => Buffer.from(digits, "base64")),
    [Buffer.from("61zz", "hex"), bytes.toString("utf8", 2, 5), Buffer.byteLength("中"), Buffer.isBuffer(bytes.subarray(1)), bytes.indexOf("?")],
    Array.from(bytes, (byte) => decoder.write(Buffer.of(byte))),
    Buffer.from(long).toString() === long,
  ];
}

async function files() {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "probe-"));
  const at = (name) => path.join(folder, name);
  fs.mkdirSync(at("a/b"), { recursive: true });
  await fs.promises.writeFile(at("a/b/one"), "one\r\n");
  fs.appendFileSync(at("a/b/one"), "twö\nthree");
  await pipeline(fs.createReadStream(at("a/b/one")), zlib.createGzip(), fs.createWriteStream(at("packed")));
  fs.renameSync(at("packed"), at("a/packed"));

  const results = [
    fs.readdirSync(folder, { recursive: true }).sort(),
    [fs.statSync(at("a/b/one")).size, fs.statSync(at("a")).isDirectory(), fs.existsSync(at("packed"))],
    zlib.gunzipSync(await util.promisify(fs.readFile)(at("a/packed"))).toString(),
    await text(fs.createReadStream(at("a/b/one"), { start: 1, end: 2 })),
    await collect(readline.createInterface({ input: fs.createReadStream(at("a/b/one"), { highWaterMark: 4 }), crlfDelay: Infinity })),
    await attempt(() => fs.readFileSync(at("missing"))),
    await attempt(() => fs.writeFileSync(at("a/packed"), "", { flag: "wx" })),
    JSON.parse(fs.readFileSync(new URL("bundled.json", import.meta.url), "utf8")),
  ];
  fs.rmSync(folder, { recursive: true });
  return [results, fs.existsSync(folder)];
}

async function compression() {
  const packed = zlib.gzipSync("hello ".repeat(20_000));
  const damaged = Buffer.from(packed).fill(0, packed.length - 8, packed.length - 4);
  return [
    zlib.gunzipSync(Buffer.concat([packed, packed])).length,
    (await buffer(Readable.from([packed, packed]).pipe(zlib.createGunzip()))).length,
    await attempt(() => zlib.gunzipSync(damaged)),
    await attempt(() => zlib.gunzipSync(packed.subarray(0, -3))),
    await attempt(() => zlib.gunzipSync("plain text")),
    zlib.inflateRawSync(zlib.deflateRawSync("raw")).toString(),
    (await util.promisify(zlib.unzip)(zlib.deflateSync("either"))).toString(),
    [zlib.crc32("checked"), zlib.crc32(Buffer.alloc(600_000), 0x90000000)],
  ];
}

async function streamsAndEvents() {
  const upper = new Transform({ transform: (chunk, _, done) => done(null, String(chunk).toUpperCase()) });
  const emitter = new EventEmitter();
  const events = on(emitter, "item");
  setTimeout(() => emitter.emit("item", 1, 2));

  const storage = new AsyncLocalStorage();
  const remember = (value) => storage.run(value, async () => (await sleep(value), storage.getStore()));
  return [
    await text(Readable.from(["a", "b"]).pipe(upper)),
    await collect(Readable.toWeb(Readable.fromWeb(new Blob(["é"]).stream())).pipeThrough(new TextDecoderStream())),
    await once(emitter, "item"),
    (await events.next()).value,
    [await Promise.all([remember(5), remember(1)]), storage.getStore()],
    await attempt(() => sleep(60_000, null, { signal: AbortSignal.timeout(1) })),
  ];
}

async function tracing() {
  const [channel, storage, seen] = [tracingChannel("probe"), new AsyncLocalStorage(), []];
  for (const event of ["start", "end", "asyncStart", "asyncEnd", "error"])
    channel.subscribe({ [event]: ({ result, error }) => seen.push([event, result, error]) });
  channel.start.bindStore(storage, ({ id }) => id);

  seen.push(channel.traceSync(() => storage.getStore(), { id: 1 }));
  seen.push(await channel.tracePromise(async () => storage.getStore(), { id: 2 }));
  seen.push(await channel.tracePromise(() => Promise.reject("failed")).catch(String));
  return seen;
}

async function texts() {
  const timestamp = { year: "numeric", month: "2-digit", day: "2-digit", hour: "numeric", minute: "numeric", second: "numeric" };
  const words = ["b", "B", "a-b", "a_b", "Ab", "ab", "a", "10", "9", "a b"];
  return [
    util.format("%s %d %j", "a", 1.5, { b: 1 }, new Map([[1, { c: [new Date(0)] }]])),
    [util.isDeepStrictEqual([new Set([1])], [new Set([1])]), util.types.isDate(new Date())],
    [new Proxy({}, {}), Proxy.revocable(() => {}, {}).proxy, {}, 1, process.env, Date].map(util.types.isProxy),
    await attempt(() => assert.deepStrictEqual({ a: 1 }, { a: "1" })),
    [querystring.parse("a=1&a=2&b=%C3%A9+x&c&d=%zz"), querystring.stringify({ a: [1, 2], b: "é x", c: null })],
    [url.parse("https://u:p@example.com:8080/a?b[c]=1#c", true), url.resolve("http://a/b/c", "../d")],
    ["Bücher.example", "xn--bcher-kva.example", "a b", "a@b", "[::1]", ""].map((it) => [url.domainToASCII(it), url.domainToUnicode(it)]),
    [punycode.toASCII("zürich.example"), punycode.toUnicode("xn--caf-dma.example")],
    [path.parse("/a/b.tar.gz"), path.relative("/a/b", "/a/c")],
    ["1.2.3.4", "1.2.3", "::1", "1::2::3", "a"].map(isIP),
    words.sort((a, b) => a.localeCompare(b, "en-US")),
    [1234567.0005, -0.5, 1000].map((number) => number.toLocaleString("en-US")),
    // Some versions of Node have a narrow space before "PM".
    new Date(1e12 + 4e7).toLocaleString("en-US", { timeZone: "UTC" }).replace("\u202f", " "),
    new Intl.DateTimeFormat("en-US", { ...timestamp, timeZone: "UTC" }).format(1e12).replace("\u202f", " "),
  ];
}

export const useModules = async () => JSON.stringify([buffers(), await files(), await compression(), await streamsAndEvents(), await tracing(), await texts()]);
