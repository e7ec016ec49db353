// Puts orders into the queues of a PostgreSQL database that has pgmq. The commands are those of sqs.mjs.
// Usage: node pgmq.mjs FOLDER_OF_THE_WORKER DATABASE_URL
import { serve, timed } from "./control.mjs";
import { order } from "./order.mjs";

const [folder, url] = process.argv.slice(2);
const { default: pg } = await import(`${folder}/node_modules/pg/lib/index.js`);
const client = new pg.Client(url);
await client.connect();

const tables = new Map();
let nextId = 1;
// The number of messages sent since `reset`, minus those that `drain` has removed.
let sent = 0;

async function send(name, count) {
  const orders = Array.from({ length: count }, () => order(nextId++));
  await client.query("SELECT FROM pgmq.send_batch($1, $2::jsonb[])", [name, orders]);
  sent += count;
  // A measurement is over before autovacuum updates the table's statistics, so update them here. Without statistics, a
  // read may sort the whole backlog.
  if (count > 1) await client.query(`ANALYZE ${tables.get(name)} (msg_id, vt)`);
}

async function depth(table) {
  return Number((await client.query(`SELECT count(*) FROM ${table}`)).rows[0].count);
}

await serve({
  endpoint: () => url,

  async create(name) {
    await client.query("SELECT pgmq.create($1)", [name]);
    tables.set(name, `pgmq."q_${name}"`);
  },

  send: timed(send),

  async drain() {
    let inFlight = 0;
    for (const table of tables.values()) {
      const { rowCount } = await client.query(`DELETE FROM ${table} WHERE read_ct = 0`);
      sent -= rowCount;
      inFlight += await depth(table);
    }
    return inFlight === 0 ? sent : null;
  },

  async reset() {
    for (const table of tables.values()) await client.query(`TRUNCATE ${table}`);
    sent = 0;
  },
});
