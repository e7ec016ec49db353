// The calls of tests/e2e/tests/libraries/sql_js.rs, which sees what remains of them.
import assert from "node:assert/strict";

import { Pool } from "pg";
import { publish, sql } from "pumphouse";

const pool = new Pool();
pool.on("connect", (client) => client.query("SET application_name = 'prepared'"));

let calls = 0;

async function note(name) {
  calls++;
  await pool.query("INSERT INTO calls VALUES ($1, current_setting('application_name'), $2)", [name, calls]);
}

export const callJobs = {
  async first() {
    await sql.query("CREATE TABLE calls (name text, application text, number int)");
    await note("first");
  },

  async unfinished() {
    await note("unfinished");
    publish("published", "unfinished");
    await sql.query("BEGIN");
  },

  async mixed() {
    await note("mixed");
    const transact = () => sql.query("BEGIN").then(() => sql.query("COMMIT"), () => sql.query("ROLLBACK"));
    await Promise.all([transact(), transact()]);
  },

  async last() {
    await sql.query("BEGIN");
    await sql.query("COMMIT");
    await note("last");

    publish("published", (await sql.query({ text: "SELECT * FROM calls ORDER BY number", rowMode: "array" })).rows);
    publish("published", "é", { headers: { color: "red", size: undefined }, contentType: "text/plain", orderingKey: "A", delay: 1 });
    publish("published", Buffer.from("-bytes").subarray(1), { headers: new Map([["color", "blue"]]) });

    assert.throws(() => publish("other", ""), /other/);
    assert.throws(() => publish("published", Promise.resolve()), /not Promise/);
    assert.throws(() => publish("published", "", { ordering_key: "A" }), /no option "ordering_key"/);
  },
};
