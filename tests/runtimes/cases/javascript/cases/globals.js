// Uses the globals and returns what they did. A test compares the component's result with Node's.

const sleep = (milliseconds, value) => new Promise((resolve) => setTimeout(resolve, milliseconds, value));
const attempt = (action) => new Promise((resolve) => resolve(action())).catch((error) => error.name);

async function promises() {
  const order = [];
  const note = (value) => order.push(value);
  setTimeout(note, 0, "timer");
  clearTimeout(setTimeout(note, 0, "cleared"));
  Promise.resolve(1).then(note).then(() => note(4));
  queueMicrotask(() => note(2));
  (async () => note(await 3))();
  Promise.reject(5).then(note).finally(() => note("finally")).catch(note);
  await sleep(1);
  async function* letters() {
    yield await sleep(1, "a");
    yield* ["b", "c"];
  }
  for await (const letter of letters()) note(letter);
  await new Promise((resolve) => {
    const interval = setInterval(() => note("tick") > 12 && resolve(clearInterval(interval)), 1);
  });
  const [started, cycle] = [performance.now(), Promise.resolve().then(() => cycle)];
  return [
    order,
    await attempt(() => cycle),
    await Promise.all([sleep(20, 1), 2, { then: (resolve) => (resolve(3), resolve(4)) }]),
    performance.now() - started > 10,
    await Promise.race([sleep(1, "timer"), "value"]),
    await Promise.any([Promise.reject(1), sleep(1, 2)]),
    await Promise.allSettled([Promise.reject(1), 2]),
  ];
}

async function text() {
  const long = "\ufeffa%41é中😀\ud800".repeat(3000);
  const bytes = new TextEncoder().encode(long);
  const decoder = new TextDecoder();
  const edges = [0x41, 0x80, 0x90, 0xa0, 0xc0, 0xc2, 0xe0, 0xed, 0xf0, 0xf4, 0xf8];
  const sequences = edges.flatMap((a) => edges.flatMap((b) => [[a, b], [a, b, 0x80], [a, b, 0x80, 0xbf]]));
  return [
    bytes.length,
    decoder.decode(bytes.buffer) === long.slice(1).toWellFormed(),
    sequences.map((sequence) => decoder.decode(Uint8Array.from(sequence))).join(),
    Array.from(bytes.subarray(0, 30), (byte) => decoder.decode(Uint8Array.of(byte), { stream: true })),
    await attempt(() => new TextDecoder("utf8", { fatal: true }).decode(Uint8Array.of(0xff))),
  ];
}

async function web() {
  const url = new URL("../a b?q=1#top", "https://EXAMPLE.com:443/x/y");
  url.searchParams.append("city", "São Paulo");
  const original = { date: new Date(5), map: new Map([[1, [2]]]) };
  const copy = structuredClone(original);
  original.map.get(1).push(3);
  const response = new Response(url.searchParams, { status: 404, headers: [["A", "1"], ["a", "2"]] });
  return [
    url,
    [copy.date, ...copy.map],
    [response.ok, response.headers.get("b"), ...response.headers, await response.text()],
    /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/.test(crypto.randomUUID()),
    new Set(Array.from({ length: 300 }, Math.random).filter((number) => number >= 0 && number < 1)).size,
    `
    const { unchanged } = ${1};`,
  ];
}

export const useGlobals = async () => JSON.stringify([await promises(), await text(), await web()]);
