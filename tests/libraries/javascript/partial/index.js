// A handler that tests libraries that import some modules which can't work in the sandbox. The message's body names the
// library to use. The monitoring agents among them patch the HTTP clients, so they can't share the project `others`.
import assert from "node:assert/strict";
import https from "node:https";

import { Inject, Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import * as Sentry from "@sentry/aws-serverless";
import xray from "aws-xray-sdk-core";
import apm from "elastic-apm-node";
import { DataSource, EntitySchema, MoreThan } from "typeorm";

const httpbin = process.env.HTTPBIN_URL;
const status = async () => (await fetch(`${httpbin}/get`)).status;

const jobs = {
  async "@sentry/aws-serverless"(event, context) {
    const statuses = [];
    Sentry.init({ dsn: `${httpbin.replace("://", "://key@")}/anything/1` });
    Sentry.getClient().on("afterSendEvent", (_, response) => statuses.push(response.statusCode));

    assert.equal(await Sentry.wrapHandler(status)(event, context), 200);
    await assert.rejects(Sentry.wrapHandler(async () => BigInt("many"))(event, context), SyntaxError);
    // The status 200 shows that Sentry's small request was sent in one piece. httpbin would answer a chunked one with
    // 501.
    assert.deepEqual(statuses, [200]);
  },

  async "elastic-apm-node"(event, context) {
    // If AWS_LAMBDA_FUNCTION_NAME is set, these three options are the defaults.
    const likeLambda = { metricsInterval: "0s", centralConfig: false, cloudProvider: "none" };
    apm.start({ serviceName: "orders", serverUrl: `${httpbin}/anything`, ...likeLambda });
    // The wrapper answers through the callback, after it has sent the transaction.
    const wrapped = apm.lambda((_event, _context, done) => void status().then((value) => done(null, value), done));
    const result = await new Promise((resolve) =>
      wrapped(event, { ...context }, (error, value) => resolve(error ?? value)),
    );
    assert.deepEqual([result, apm._apmClient.sent], [200, 1]);
    await apm.destroy();
  },

  async "aws-xray-sdk-core"() {
    xray.captureHTTPsGlobal(https);
    assert.equal(await xray.captureAsyncFunc("status", status), 200);
  },

  async typeorm() {
    const columns = { id: { type: Number, primary: true, generated: true }, quantity: { type: Number } };
    const Order = new EntitySchema({ name: "orders", columns });
    const database = await new DataSource({ type: "postgres", entities: [Order] }).initialize();
    await database.query("CREATE TABLE orders (id serial PRIMARY KEY, quantity integer)");

    const orders = database.getRepository(Order);
    await orders.save([{ quantity: 2 }, { quantity: 7 }]);
    assert.deepEqual(await orders.findBy({ quantity: MoreThan(5) }), [{ id: 2, quantity: 7 }]);
  },

  async "@nestjs/core"() {
    class Prices {}
    class Orders {
      constructor(prices) {
        this.prices = prices;
      }
    }
    class Shop {}
    Inject(Prices)(Orders, undefined, 0);
    Module({ providers: [Prices, Orders] })(Shop);

    const application = await NestFactory.createApplicationContext(Shop);
    assert.ok(application.get(Orders).prices instanceof Prices);
  },
};

export async function handler(event, context) {
  await jobs[event.Records[0].body](event, context);
}
