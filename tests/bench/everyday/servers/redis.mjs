// Takes the place of service.mjs for handlers that write to Redis. Counts their orders, and checks some sums.
// Usage: node redis.mjs FOLDER_WITH_IOREDIS URL
import { createRequire } from "node:module";

import { serve } from "./control.mjs";
import { expectedCents } from "./order.mjs";

const [folder, url] = process.argv.slice(2);
const Redis = createRequire(`${folder}/`)("ioredis");
const redis = new Redis(url);

let invalid = 0;

async function checkOneSum() {
  const id = await redis.hrandfield("sums");
  if (id === null) return;
  const cents = await redis.hget("sums", id);
  if (Number(cents) !== expectedCents(Number(id))) {
    invalid++;
    console.error(`invalid sum: order ${id} has ${cents} cents`);
  }
}

await serve({
  endpoint: () => url,

  async reset() {
    invalid = 0;
    await redis.flushall();
    await redis.config("RESETSTAT");
  },

  async counts() {
    await checkOneSum();
    const connections = Number(/total_connections_received:(\d+)/.exec(await redis.info("stats"))[1]);
    const orders = Number(await redis.get("orders"));
    // `maxOpen` is the highest number of concurrent requests. Redis runs one command at a time.
    return { orders, progress: orders, invalid, connections, maxOpen: 1, seconds: performance.now() / 1000 };
  },
});
