// A handler that tests clients that need sockets. The message's body names the client to use. The clients are created
// at the top level, as in an ordinary consumer, and serve several messages.
import assert from "node:assert/strict";

import Redis from "ioredis";
import { MongoClient } from "mongodb";
import mysql from "mysql2/promise";
import nodemailer from "nodemailer";
import { createClient } from "redis";

const { REDIS_PORT, REDIS_TLS_PORT, MYSQL_PORT, MONGODB_PORT, SMTP_PORT } = process.env;
const redisUrls = [`redis://localhost:${REDIS_PORT}`, `rediss://localhost:${REDIS_TLS_PORT}`];
const login = { host: "localhost", port: MYSQL_PORT, user: "test", password: "test", database: "test" };

const ioredisClients = redisUrls.map((url) => new Redis(url));
const redisClients = await Promise.all(redisUrls.map((url) => createClient({ url }).connect()));
const connection = await mysql.createConnection({ ...login, allowPublicKeyRetrieval: true });
const securePool = mysql.createPool({ ...login, ssl: { verifyIdentity: true } });
const mongo = await new MongoClient(`mongodb://localhost:${MONGODB_PORT}`).connect();
const mailer = nodemailer.createTransport({ host: "localhost", port: SMTP_PORT, requireTLS: true });

/** A value so large that it must pass between the handler and the host in several parts. */
const LARGE = "Köln".repeat(40_000);

const jobs = {
  async ioredis(id) {
    for (const client of ioredisClients) {
      const replies = await client.multi().set(id, LARGE).get(id).del(id).exec();
      assert.deepEqual(replies, [
        [null, "OK"],
        [null, LARGE],
        [null, 1],
      ]);
    }
  },

  async redis(id) {
    for (const client of redisClients)
      assert.deepEqual(await client.multi().set(id, LARGE).get(id).del(id).exec(), ["OK", LARGE, 1]);
  },

  async mysql2(id) {
    await connection.query("CREATE TABLE IF NOT EXISTS javascript_orders (id char(36), note mediumtext)");
    await connection.execute("INSERT INTO javascript_orders VALUES (?, ?)", [id, LARGE]);
    const [[order]] = await securePool.query("SELECT note FROM javascript_orders WHERE id = ?", [id]);
    assert.equal(order.note, LARGE);

    const [[version]] = await securePool.query("SHOW STATUS LIKE 'Ssl_version'");
    assert.match(version.Value, /^TLS/);

    // MySQL sends no reply to this command. The host must not wait for one before it acknowledges the message.
    connection.unprepare("INSERT INTO javascript_orders VALUES (?, ?)");
  },

  async mongodb(id) {
    const orders = mongo.db("test").collection("javascript_orders");
    await orders.insertOne({ _id: id, quantity: 2 });
    await orders.updateOne({ _id: id }, { $inc: { quantity: 5 } });
    assert.deepEqual(await orders.find({ _id: id }).toArray(), [{ _id: id, quantity: 7 }]);
  },

  async nodemailer(id) {
    const attachments = [{ filename: "invoice.txt", content: "7 items" }];
    const mail = { from: "shop@example.com", to: "ada@example.com", subject: id, text: "Grüße", attachments };
    assert.deepEqual((await mailer.sendMail(mail)).accepted, ["ada@example.com"]);
  },
};

export async function handler(event) {
  await jobs[event.Records[0].body](crypto.randomUUID());
}
