// Jobs that test what happens to a call's SQL and published messages when the call ends. sql_js.rs and own_commits.rs
// in tests/e2e/tests/libraries trigger them by name, and check what was committed and published.
import assert from "node:assert/strict";

import { Pool } from "pg";
import { DeliveryError, publish, sql } from "pumphouse";

const pool = new Pool();
pool.on("connect", (client) => client.query("SET application_name = 'prepared'"));

/** The name from the previous call of `note`. If it is set, the instance was reused. */
let previous;

const notify = (status) => fetch(`${process.env.HTTPBIN_URL}/status/${status}`, { method: "POST" });

async function note(name) {
  await pool.query("INSERT INTO calls VALUES ($1, current_setting('application_name'), $2)", [name, previous]);
  previous = name;
}

export const callJobs = {
  async first() {
    await sql.query("CREATE TABLE calls (name text, application text, previous text)");
    await note("first");
  },

  async unfinished() {
    await note("unfinished");
    publish("published", "unfinished");
    await sql.query("BEGIN");
  },

  async released() {
    const client = await pool.connect();
    publish("published", "released");
    await client.query("BEGIN; INSERT INTO calls VALUES ('released')");
    client.release();
  },

  async mixed() {
    await note("mixed");
    const transact = () =>
      sql.query("BEGIN").then(
        () => sql.query("COMMIT"),
        () => sql.query("ROLLBACK"),
      );
    await Promise.all([transact(), transact()]);
  },

  async rejected() {
    await note("rejected");
    await sql.query("BEGIN");
    pool.query("INSERT INTO calls VALUES ('waiting')");
    throw new DeliveryError("on purpose");
  },

  async commits() {
    await pool.query("CREATE TABLE attempts (name text PRIMARY KEY)");
    await pool.query("BEGIN; INSERT INTO attempts VALUES ('failed'); COMMIT");
    throw new Error("on purpose");
  },

  async plain() {
    await pool.query("CREATE TABLE plain ()");
    await notify(200);
    throw new Error("on purpose");
  },

  async charges() {
    await pool.query("BEGIN; CREATE TABLE claims (); COMMIT");
    await notify(200);
    throw new Error("on purpose");
  },

  async refused() {
    await notify(200);
    await pool.query("BEGIN; CREATE TABLE claims (); COMMIT");
    await fetch(`${process.env.HTTPBIN_URL}/get`);
    await notify(503);
    throw new Error("on purpose");
  },

  async servers() {
    const [primary, replica] = ["eu", "us"].map((host) => new Pool({ host, database: "shop" }));
    await primary.query("CREATE TABLE sales (n int)");
    await replica.query("SELECT count(*) FROM sales");
    console.log("the replica has answered");
    await replica.query("WITH new AS (INSERT INTO sales VALUES (1) RETURNING n) TABLE new").catch(() => {});
  },

  /** Runs after `servers`, whose failure has ended its instance. */
  async databases() {
    await Promise.allSettled([new Pool("postgres://eu/other").query("SELECT 1")]);
  },

  async withdrawals() {
    await pool.query("CREATE TABLE accounts AS SELECT 100 AS balance");
    async function withdraw() {
      const client = await pool.connect();
      await client.query("BEGIN");
      const { rows } = await client.query("SELECT balance FROM accounts FOR UPDATE");
      await pool.query("SELECT 'a limit'");
      if (rows[0].balance >= 100) await client.query("UPDATE accounts SET balance = balance - 100");
      await client.query("COMMIT");
      client.release();
    }
    await Promise.all([withdraw(), withdraw()]);
    throw new Error(`on purpose, with ${(await pool.query("TABLE accounts")).rows[0].balance} left`);
  },

  async locks() {
    await pool.query("CREATE TABLE accounts AS SELECT 100 AS balance");
    await (await pool.connect()).query("BEGIN; SELECT balance FROM accounts FOR UPDATE");
    await pool.query("UPDATE accounts SET balance = 0");
  },

  /** Runs after `commits`, once the handler is configured to commit its own transactions. */
  async manual() {
    const insert = (client, name) => client.query("INSERT INTO attempts VALUES ($1)", [name]);
    await assert.rejects(insert(pool, "failed"), { code: "23505" });
    const script = "INSERT INTO attempts VALUES ('partial'); INSERT INTO attempts VALUES ('failed')";
    await assert.rejects(pool.query(script), { code: "23505" });

    const client = await pool.connect();
    await client.query("/* only the server recognizes this */ BEGIN ISOLATION LEVEL SERIALIZABLE");
    await insert(client, "undone");
    const waiting = insert(pool, "waited");
    await client.query("ROLLBACK");
    await waiting;

    await client.query("BEGIN");
    await insert(client, "committed");
    await client.query("COMMIT");
    await client.query("BEGIN");
    await insert(client, "released");
    client.release();

    const { rows } = await pool.query({ text: "SELECT * FROM attempts ORDER BY name", rowMode: "array" });
    assert.deepEqual(rows.flat(), ["committed", "failed", "waited"]);
    throw new Error("on purpose");
  },

  async last() {
    await sql.query("BEGIN");
    await sql.query("COMMIT");
    await note("last");

    publish("published", (await sql.query({ text: "SELECT * FROM calls ORDER BY name", rowMode: "array" })).rows);
    publish("published", Buffer.from("-bytes").subarray(1), { headers: new Map([["color", "blue"]]) });
    publish("published", "é", {
      headers: { color: "red", size: undefined },
      contentType: "text/plain",
      orderingKey: "A",
      delay: 900_000,
    });

    assert.throws(() => publish("other", ""), /other/);
    assert.throws(() => publish("published", Promise.resolve()), /not Promise/);
    assert.throws(() => publish("published", "", { ordering_key: "A" }), /no option "ordering_key"/);
  },
};
