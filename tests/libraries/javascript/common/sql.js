// The jobs that test SQL libraries on the handler's database. In a handler, `pg` sends its queries through the host, so
// the connection strings here are ignored.
import assert from "node:assert/strict";

import { eq } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import { bigint, pgTable, text, timestamp } from "drizzle-orm/pg-core";
import { Kysely, PostgresDialect } from "kysely";
import pg, { Client, Pool } from "pg";
import { sql } from "pumphouse";

const pool = new Pool({ connectionString: "postgres://ignored" });
const kysely = new Kysely({ dialect: new PostgresDialect({ pool: sql }) });

const LARGE = 2n ** 63n - 1n;
const AWKWARD = ['a "b"', "c\\d", "{e,f}", "NULL", null, "", " g ", "é😀"];

const sleep = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));
const insert = (client, name) => client.query("INSERT INTO accounts (name) VALUES ($1)", [name]);
const names = async () => (await pool.query("SELECT name FROM accounts ORDER BY name")).rows.map(({ name }) => name);

async function withTable(use) {
  await pool.query("CREATE TABLE accounts (name text PRIMARY KEY, cents int8, opened timestamptz)");
  await use();
  await pool.query("DROP TABLE accounts");
}

async function convertValues() {
  const times = [
    "2024-02-29T23:59:58.123Z",
    "0033-01-02T03:04:05Z",
    "-000043-03-15T00:00:00Z",
    "+012345-01-01T00:00:00Z",
  ];
  const cases = [
    // The type, the parameter, and the result if it differs.
    ["bool[]", [true, false]],
    ["int4", -7],
    ["int4", undefined, null],
    ["int8", LARGE, "9223372036854775807"],
    ["numeric", "12345678901234567890.123456789"],
    ["numeric[]", [1.5]],
    ["circle", "<(1,-2),3>", { x: 1, y: -2, radius: 3 }],
    ["float8[]", [0.1, 1e300, NaN, -Infinity]],
    ["text", "a\ud800", "a\ufffd"],
    ["text", Buffer.from("\\x00 é"), "\\x00 é"],
    ["text[]", AWKWARD],
    ["text[]", []],
    [
      "int4[]",
      [
        [1, null],
        [3, 4],
      ],
    ],
    ["int4[]", "[0:1]={1,2}", [1, 2]],
    ["uuid", "2ed6657d-e927-568b-95e1-2665a8aea6a2"],
    ["jsonb", { items: AWKWARD }],
    ["jsonb[]", [{ items: AWKWARD }, null]],
    ["bytea", Uint8Array.of(9, 0, 92, 255).subarray(1), Buffer.from([0, 92, 255])],
    ["bytea[]", [Buffer.from([0, 34]), Buffer.alloc(0), null]],
    ["timestamptz[]", times.map((time) => new Date(time))],
    ["timestamptz", "2024-01-01 02:00:00.999999+02", new Date("2024-01-01T00:00:00.999Z")],
    ["timestamptz", "-infinity", -Infinity],
    ["timestamp", new Date(times[0])],
    ["date", "2024-02-29", new Date("2024-02-29")],
  ];
  for (const [type, ...values] of cases) {
    const { rows } = await pool.query({ text: `SELECT $1::${type}`, values: [values[0]], rowMode: "array" });
    assert.deepEqual(rows, [[values.at(-1)]]);
  }

  const [{ span }] = (await pool.query("SELECT '1 year -3 days -04:05:06.000007'::interval AS span")).rows;
  assert.deepEqual({ ...span }, { years: 1, days: -3, hours: -4, minutes: -5, seconds: -6, milliseconds: -0.007 });
  assert.equal(span.toISO(), "P1Y0M-3DT-4H-5M-6.000007S");

  const types = { getTypeParser: () => (text) => text };
  const exact = await pool.query({ text: "SELECT $1::interval AS span, $2::timestamptz AS time", types }, [
    span,
    "2024-01-01 00:00:00.000001Z",
  ]);
  assert.deepEqual(exact.rows, [{ span: "1 year -3 days -04:05:06.000007", time: "2024-01-01 00:00:00.000001+00" }]);
  assert.deepEqual(
    [exact.command, exact.rowCount, exact.fields[1].dataTypeID],
    ["SELECT", 1, pg.types.builtins.TIMESTAMPTZ],
  );
}

async function useTransactions() {
  const client = new Client();
  await client.connect();
  await insert(client, "a");

  await client.query("START TRANSACTION");
  await insert(client, "b");
  const error = await insert(client, "a").catch((error) => error);
  assert.ok(error instanceof pg.DatabaseError);
  assert.deepEqual(
    [error.code, error.constraint, error.detail],
    ["23505", "accounts_pkey", "Key (name)=(a) already exists."],
  );
  await assert.rejects(client.query("COMMIT"), /were rolled back/);

  await client.query("begin read only;");
  await assert.rejects(insert(client, "c"), { code: "25006" });
  await client.query("rollback;");
  await assert.rejects(client.query("BEGIN ISOLATION LEVEL SERIALIZABLE"), /FOR UPDATE/);

  await client.query("BEGIN");
  await insert(client, "d");
  await client.end();
  assert.deepEqual(await names(), ["a"]);
}

async function runScripts() {
  const results = await pool.query("SELECT ';' a; /* ; /* ; */ ; */ SELECT $x$;$$;$x$ a; -- ;\n SELECT E'\\';' a;;");
  assert.deepEqual(
    results.map(({ rows }) => rows[0].a),
    [";", ";$$;", "';"],
  );
  assert.deepEqual((await pool.query("-- nothing")).rows, []);

  const query = new Client().query(new pg.Query("SELECT $1::int AS n", [7]));
  assert.deepEqual(await new Promise((resolve) => query.on("row", resolve)), { n: 7 });
}

async function keepSettings() {
  const show = async (client) => (await client.query("SHOW lock_timeout")).rows[0].lock_timeout;
  const client = new Client({ lock_timeout: 1000 });
  const fromUrl = new Pool({ connectionString: "postgres://ignored?options=-c%20lock_timeout%3D2s" });
  const withHook = new Pool({ onConnect: (client) => sleep(1).then(() => client.query("SET lock_timeout = '3s'")) });
  assert.deepEqual(await Promise.all([client, fromUrl, pool, withHook].map(show)), ["1s", "2s", "0", "3s"]);

  await client.query("SET lock_timeout = '4s'");
  await client.query("BEGIN; SET lock_timeout = '5s'; ROLLBACK");
  assert.deepEqual(await Promise.all([pool, client].map(show)), ["0", "4s"]);

  const clients = await Promise.all([fromUrl.connect(), fromUrl.connect()]);
  await clients[0].query("SET lock_timeout = '6s'");
  assert.deepEqual(await Promise.all(clients.map(show)), ["6s", "2s"]);
}

async function useSetConfig() {
  const show = async (client) => (await client.query("SHOW lock_timeout")).rows[0].lock_timeout;
  const client = new Client();
  await client.query("SELECT set_config($1, concat($2::text, 's'), $3)", ["lock_timeout", 7, false]);
  assert.deepEqual(await Promise.all([pool, client].map(show)), ["0", "7s"]);

  for (const statement of ["SELECT set_config('lock_timeout', '8s', true)", "SET LOCAL lock_timeout = '8s'"]) {
    await client.query(`BEGIN; ${statement}`);
    assert.equal(await show(client), "8s");
    await client.query("COMMIT");
    assert.equal(await show(client), "7s");
  }
}

async function connectAndEnd() {
  const client = new Client();
  await client.connect();
  await client.end();
  await assert.rejects(client.query("SELECT 1"), /not queryable/);
  await assert.rejects(client.connect(), /cannot reuse/);

  class OwnClient extends Client {
    connect(callback) {
      super.connect(() => this.query("SET lock_timeout = '9s'", callback));
    }
  }
  const own = new Pool({ Client: OwnClient });
  const acquired = await own.connect();
  const [result, ended] = [own.query("SHOW lock_timeout"), own.end()];
  assert.equal((await result).rows[0].lock_timeout, "9s");
  await assert.rejects(own.query("SELECT 1"), /after calling end/);
  await sleep(1);
  assert.equal(own.ended, false);
  acquired.release();
  await ended;

  await sql.end();
  await sql.query("SELECT 1");
}

async function warnAboutMissingParts() {
  const [warn, warnings] = [console.warn, []];
  console.warn = (text) => warnings.push(text);
  assert.equal(new Client().processID ?? new Client().processID, undefined);
  await new Pool({ maxUses: 1 }).query("SELECT 1");
  console.warn = warn;
  assert.match(warnings.join("\n"), /^client.processID.*\n.*maxUses.*$/);
}

export const sqlJobs = {
  async pg() {
    await convertValues();
    await runScripts();
    await keepSettings();
    await useSetConfig();
    await connectAndEnd();
    await warnAboutMissingParts();
    await withTable(useTransactions);
  },

  kysely: () =>
    withTable(async () => {
      const add = (db, name) => db.insertInto("accounts").values({ name, cents: LARGE }).execute();
      const undone = kysely.transaction().execute(async (trx) => {
        await add(trx, "undone");
        await sleep(20);
        throw new Error("undo");
      });
      const committed = kysely.transaction().execute((trx) => add(trx, "committed"));
      await Promise.all([assert.rejects(undone, /undo/), committed, sleep(1).then(() => add(kysely, "plain"))]);

      // The transaction waits for a statement on another connection.
      await kysely.transaction().execute(() => add(kysely, "second"));

      const rows = await kysely.selectFrom("accounts").select(["name", "cents"]).orderBy("name").execute();
      assert.deepEqual(
        rows,
        ["committed", "plain", "second"].map((name) => ({ name, cents: String(LARGE) })),
      );
      assert.equal((await kysely.deleteFrom("accounts").executeTakeFirst()).numDeletedRows, 3n);
    }),

  "drizzle-orm": () =>
    withTable(async () => {
      const accounts = pgTable("accounts", {
        name: text(),
        cents: bigint({ mode: "bigint" }),
        opened: timestamp({ withTimezone: true }),
      });
      const account = { name: "a", cents: LARGE, opened: new Date() };
      const db = drizzle("postgres://ignored");

      await db.transaction(async (outer) => {
        await outer.insert(accounts).values(account);
        const undone = outer.transaction(async (inner) => {
          await inner.delete(accounts).where(eq(accounts.name, "a"));
          inner.rollback();
        });
        await assert.rejects(undone, /Rollback/);
      });
      assert.deepEqual(await db.select().from(accounts), [account]);
    }),
};
