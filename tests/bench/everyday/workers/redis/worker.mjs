// Runs a Lambda function with a consumer group on Redis, and exits at the first error.
// Usage: node worker.mjs HANDLER_FOLDER URL STREAM CONCURRENCY
import Redis from "ioredis";

const BATCH = 10;

const [folder, url, stream, concurrency] = process.argv.slice(2);
const { handler } = await import(`${folder}/index.mjs`);

// Has one batch in flight, and acknowledges it with one command. A blocking read needs its own connection.
async function consume() {
  const redis = new Redis(url);
  const read = ["GROUP", stream, "worker", "COUNT", BATCH, "BLOCK", 0, "STREAMS", stream, ">"];
  for (;;) {
    const [[, entries]] = await redis.xreadgroup(...read);
    await Promise.all(entries.map(([messageId, [, body]]) => handler({ Records: [{ messageId, body }] })));
    await redis.xack(stream, stream, ...entries.map(([id]) => id));
  }
}

await Promise.all(Array.from({ length: Number(concurrency) / BATCH }, consume));
