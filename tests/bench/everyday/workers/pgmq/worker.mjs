// Runs a Lambda function with pgmq's functions, and exits at the first error.
// Usage: node worker.mjs HANDLER_FOLDER DATABASE_URL QUEUE CONCURRENCY
import { setTimeout as sleep } from "node:timers/promises";

import pg from "pg";

const BATCH = 10;
const LEASE_SECONDS = 60;
const POLL_MS = 250;

const [folder, connectionString, queue, concurrency] = process.argv.slice(2);
const { handler } = await import(`${folder}/index.mjs`);
const pool = new pg.Pool({ connectionString });

// Has one batch in flight, and deletes it with one statement.
async function consume() {
  for (;;) {
    const read = "SELECT msg_id, message::text FROM pgmq.read($1, $2, $3)";
    const { rows } = await pool.query(read, [queue, LEASE_SECONDS, BATCH]);
    if (rows.length === 0) {
      await sleep(POLL_MS);
      continue;
    }

    await Promise.all(rows.map((row) => handler({ Records: [{ messageId: row.msg_id, body: row.message }] })));
    await pool.query("SELECT pgmq.delete($1, $2::bigint[])", [queue, rows.map((row) => row.msg_id)]);
  }
}

await Promise.all(Array.from({ length: Number(concurrency) / BATCH }, consume));
