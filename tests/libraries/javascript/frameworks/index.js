// A handler that tests libraries that are set up once, and keep their state between calls. The message's body names the
// library to use.
import assert from "node:assert/strict";

import middy from "@middy/core";
import partialFailures from "@middy/sqs-partial-batch-failure";
import bunyan from "bunyan";
import createKnex from "knex";
import { DataTypes, Sequelize, UniqueConstraintError } from "sequelize";

const sequelize = new Sequelize("postgres://ignored/ignored", { logging: false, timezone: "+02:00" });
const Order = sequelize.define("order", {
  name: { type: DataTypes.TEXT, unique: true },
  states: DataTypes.ARRAY(DataTypes.ENUM("new", "paid")),
  details: DataTypes.JSONB,
});

const knex = createKnex({ client: "pg", connection: "postgres://ignored/ignored", searchPath: ["shop", "public"] });

async function refuse() {
  throw new RangeError("too many items");
}

const jobs = {
  async sequelize() {
    await sequelize.sync({ force: true });
    const order = await Order.create({ name: "a", states: ["new", "paid"], details: { quantity: 7 } });
    const undone = sequelize.transaction(async (transaction) => {
      await Order.create({ name: "undone" }, { transaction });
      await Order.create({ name: "a" }, { transaction });
    });
    await assert.rejects(undone, UniqueConstraintError);
    await Order.findOrCreate({ where: { name: "b'; --" } });

    const [count, found] = await Promise.all([Order.count(), Order.findOne({ where: { "details.quantity": 7 } })]);
    assert.deepEqual([count, found.states, found.createdAt], [2, ["new", "paid"], order.createdAt]);
    // Sequelize sets the time zone only when it connects, which was in the first call.
    assert.match((await sequelize.query("SELECT now()::text", { plain: true })).now, /\+02$/);
  },

  async knex() {
    await knex.schema.dropTableIfExists("items").createTable("items", (table) => table.integer("quantity"));
    await knex.transaction((trx) => trx("items").insert({ quantity: 7 }));
    assert.deepEqual(await knex("items"), [{ quantity: 7 }]);
    assert.deepEqual((await knex.raw("SHOW search_path")).rows, [{ search_path: "shop, public" }]);
  },

  async bunyan() {
    const lines = [];
    const log = bunyan.createLogger({ name: "orders", stream: { write: (line) => lines.push(JSON.parse(line)) } });
    log.child({ order: 7 }).info("paid %d", 5);
    assert.deepEqual([lines[0].order, lines[0].msg], [7, "paid 5"]);
  },

  "@middy/sqs-partial-batch-failure": middy((event) => Promise.allSettled(event.Records.map(refuse))).use(
    partialFailures({ logger: false }),
  ),
};

export const handler = (event, context) => jobs[event.Records[0].body](event, context);
