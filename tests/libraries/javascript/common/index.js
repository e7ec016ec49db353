// A handler that tests libraries. The message's body names a job, which uses one library against moto (an AWS
// emulator), httpbin or PostgreSQL, and checks the result.
import assert from "node:assert/strict";
import { createHash, randomUUID } from "node:crypto";
import { Readable } from "node:stream";

import { CreateTableCommand, DynamoDBClient, GetItemCommand, PutItemCommand } from "@aws-sdk/client-dynamodb";
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from "@aws-sdk/client-s3";
import { DynamoDBDocumentClient, GetCommand, PutCommand } from "@aws-sdk/lib-dynamodb";
import { marshall, unmarshall } from "@aws-sdk/util-dynamodb";
import axios from "axios";
import dayjs from "dayjs";
import dotenv from "dotenv";
import _ from "lodash";
import { v4, v5, validate } from "uuid";
import { z } from "zod";

import { callJobs } from "./calls.js";
import { sqlJobs } from "./sql.js";

const s3 = new S3Client({ forcePathStyle: true });
const dynamodb = new DynamoDBClient({});
const httpbin = process.env.HTTPBIN_URL;
const order = { id: "A-1", items: [{ name: "tea", cents: 250 }], paid: true };

async function createTable() {
  const TableName = randomUUID();
  await dynamodb.send(
    new CreateTableCommand({
      TableName,
      BillingMode: "PAY_PER_REQUEST",
      KeySchema: [{ AttributeName: "id", KeyType: "HASH" }],
      AttributeDefinitions: [{ AttributeName: "id", AttributeType: "S" }],
    }),
  );
  return TableName;
}

async function writeAndRead(Item) {
  const TableName = await createTable();
  await dynamodb.send(new PutItemCommand({ TableName, Item }));
  return (await dynamodb.send(new GetItemCommand({ TableName, Key: { id: Item.id } }))).Item;
}

const jobs = {
  ...callJobs,
  ...sqlJobs,

  async "@aws-sdk/client-s3"() {
    const object = { Bucket: randomUUID(), Key: "orders/köln.txt" };
    await s3.send(new CreateBucketCommand({ Bucket: object.Bucket }));
    await s3.send(new PutObjectCommand({ ...object, Body: "Grüße" }));
    assert.equal(await (await s3.send(new GetObjectCommand(object))).Body.transformToString(), "Grüße");
    await assert.rejects(s3.send(new GetObjectCommand({ ...object, Key: "missing" })), { name: "NoSuchKey" });

    const large = Buffer.alloc(3_000_000, "0123456");
    await s3.send(new PutObjectCommand({ ...object, Body: Readable.from([large]), ContentLength: large.length }));
    const hash = createHash("sha256");
    for await (const chunk of (await s3.send(new GetObjectCommand(object))).Body) hash.update(chunk);
    assert.equal(hash.digest("hex"), createHash("sha256").update(large).digest("hex"));
  },

  async "@aws-sdk/client-dynamodb"() {
    const item = { id: { S: "A-1" }, cents: { N: "250" } };
    assert.deepEqual(await writeAndRead(item), item);
  },

  async "@aws-sdk/util-dynamodb"() {
    assert.deepEqual(unmarshall(await writeAndRead(marshall(order))), order);
  },

  async "@aws-sdk/lib-dynamodb"() {
    const [documents, TableName] = [DynamoDBDocumentClient.from(dynamodb), await createTable()];
    await documents.send(new PutCommand({ TableName, Item: order }));
    assert.deepEqual((await documents.send(new GetCommand({ TableName, Key: { id: order.id } }))).Item, order);
  },

  async axios() {
    assert.deepEqual((await axios.post(`${httpbin}/post`, order, { timeout: 60_000 })).data.json, order);
    assert.equal((await axios.get(`${httpbin}/gzip`)).data.gzipped, true);
    assert.equal(
      (await axios.get(`${httpbin}/redirect-to`, { params: { url: `${httpbin}/get?a=1` } })).data.args.a,
      "1",
    );
    await assert.rejects(axios.get(`${httpbin}/status/503`), { status: 503 });
    await assert.rejects(axios.get(`${httpbin}/delay/3`, { timeout: 50 }), { code: "ECONNABORTED" });
  },

  zod() {
    const schema = z.object({
      id: z.string(),
      items: z.array(z.object({ name: z.string(), cents: z.int() })),
      paid: z.boolean(),
    });
    assert.deepEqual(schema.parse(order), order);
    assert.deepEqual(schema.safeParse({ ...order, paid: 1 }).error.issues[0].path, ["paid"]);
  },

  uuid() {
    assert.ok(validate(v4()) && v4() !== v4());
    assert.equal(v5("www.example.com", v5.DNS), "2ed6657d-e927-568b-95e1-2665a8aea6a2");
  },

  lodash() {
    assert.deepEqual(_.groupBy(_.cloneDeep(order).items, "name"), { tea: order.items });
    assert.equal(_.template("order <%= id %>")(order), "order A-1");
  },

  dotenv() {
    const value = (process.env.ODD = " ${HTTPBIN_URL} $a \\n ' \" ` # ä\r\n\\");
    const processEnv = {};
    const { parsed, error } = dotenv.config({ processEnv });
    assert.deepEqual([parsed.ODD, processEnv.ODD, error], [value, value, undefined]);
    assert.equal(dotenv.config({ path: "other.env" }).error.code, "ENOENT");
  },

  dayjs() {
    assert.equal(dayjs("2024-01-31T10:00:00Z").add(1, "month").format("MMM D, YYYY HH:mm"), "Feb 29, 2024 10:00");
  },
};

export async function handler(event) {
  await jobs[event.Records[0].body]();
}
