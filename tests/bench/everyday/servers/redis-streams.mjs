// Puts orders into Redis streams. A stream's consumer group has the stream's name. The commands are those of sqs.mjs.
// Usage: node redis-streams.mjs FOLDER_OF_THE_WORKER URL
import { createRequire } from "node:module";

import { serve, timed } from "./control.mjs";
import { order } from "./order.mjs";

const [folder, url] = process.argv.slice(2);
const Redis = createRequire(`${folder}/`)("ioredis");
const client = new Redis(url);

// Moves the group to the stream's end. Returns how many entries it has skipped, and how many are pending.
const SKIP_WAITING = `
  local group = redis.call('XINFO', 'GROUPS', KEYS[1])[1]
  local pending, read, lag = group[6], group[10], group[12]
  redis.call('XGROUP', 'SETID', KEYS[1], KEYS[1], '$', 'ENTRIESREAD', read + lag)
  return { lag, pending }`;

const streams = [];
let nextId = 1;
// The number of messages sent since `reset`, minus those that `drain` has skipped.
let sent = 0;

async function send(stream, count) {
  const pipeline = client.pipeline();
  for (let number = 0; number < count; number++) pipeline.xadd(stream, "*", "body", order(nextId++));
  await pipeline.exec();
  sent += count;
}

await serve({
  endpoint: () => url,

  async create(stream) {
    await client.xgroup("CREATE", stream, stream, "0", "MKSTREAM", "ENTRIESREAD", 0);
    streams.push(stream);
  },

  send: timed(send),

  async drain() {
    let inFlight = 0;
    for (const stream of streams) {
      const [skipped, pending] = await client.eval(SKIP_WAITING, 1, stream);
      sent -= skipped;
      inFlight += pending;
    }
    return inFlight === 0 ? sent : null;
  },

  async reset() {
    for (const stream of streams) await client.xtrim(stream, "MAXLEN", 0);
    sent = 0;
  },
});
