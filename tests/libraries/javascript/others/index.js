// A handler that tests libraries. The message's body names a job, which uses one library and checks the result. Some
// jobs call moto (an AWS emulator) or httpbin.
import assert from "node:assert/strict";
import { randomBytes, randomUUID } from "node:crypto";

import { Logger } from "@aws-lambda-powertools/logger";
import { SnsSchema } from "@aws-lambda-powertools/parser/schemas/sns";
import { SqsSchema } from "@aws-lambda-powertools/parser/schemas/sqs";
import { Lambda } from "@aws-sdk/client-lambda";
import { GetObjectCommand, S3 } from "@aws-sdk/client-s3";
import { SecretsManager } from "@aws-sdk/client-secrets-manager";
import { SQS } from "@aws-sdk/client-sqs";
import { SSM } from "@aws-sdk/client-ssm";
import { getSignedUrl } from "@aws-sdk/s3-request-presigner";
import AWS from "aws-sdk";
import { AwsClient } from "aws4fetch";
import { addBusinessDays, format, parseISO } from "date-fns";
import got from "got";
import { EncryptJWT, SignJWT, jwtDecrypt, jwtVerify } from "jose";
import { DateTime } from "luxon";
import nodeFetch from "node-fetch";
import pino from "pino";
import winston from "winston";

const httpbin = process.env.HTTPBIN_URL;

/** Returns the line of JSON that `log` prints. */
async function printedBy(log) {
  const [write, lines] = [process.stdout.write, []];
  process.stdout.write = (text, ...rest) => (lines.push(text), write(text, ...rest));
  await log();
  process.stdout.write = write;
  return JSON.parse(Buffer.from(lines[0]));
}

const jobs = {
  async "@aws-sdk/client-sqs"() {
    const sqs = new SQS({});
    const { QueueUrl } = await sqs.createQueue({ QueueName: randomUUID() });
    await sqs.sendMessage({ QueueUrl, MessageBody: "Grüße" });
    assert.equal((await sqs.receiveMessage({ QueueUrl })).Messages[0].Body, "Grüße");
  },

  async "@aws-sdk/client-secrets-manager"() {
    const [secrets, Name] = [new SecretsManager({}), randomUUID()];
    await secrets.createSecret({ Name, SecretString: "value" });
    assert.equal((await secrets.getSecretValue({ SecretId: Name })).SecretString, "value");
  },

  async "@aws-sdk/client-ssm"() {
    const [ssm, Name] = [new SSM({}), `/orders/${randomUUID()}`];
    await ssm.putParameter({ Name, Value: "value", Type: "String" });
    assert.equal((await ssm.getParameter({ Name })).Parameter.Value, "value");
  },

  async "@aws-sdk/client-lambda"() {
    const lambda = new Lambda({});
    assert.ok(Array.isArray((await lambda.listFunctions({})).Functions));
    await assert.rejects(lambda.getFunction({ FunctionName: randomUUID() }), { name: "ResourceNotFoundException" });
  },

  async "@aws-sdk/s3-request-presigner"() {
    const credentials = { accessKeyId: "AKIAEXAMPLE", secretAccessKey: "example" };
    const s3 = new S3({ credentials, region: "eu-west-1", endpoint: "https://s3.example.com", forcePathStyle: true });
    const url = await getSignedUrl(s3, new GetObjectCommand({ Bucket: "orders", Key: "köln.txt" }), {
      signingDate: new Date(0),
    });
    // The expected signature is the one that the same call returns in Node.
    assert.equal(
      new URL(url).searchParams.get("X-Amz-Signature"),
      "25c64fd9d73d2d0f5893cf7c6c3c5255856fe88e9040c9991d898a3d02553f3b",
    );
  },

  async "aws-sdk"() {
    const s3 = new AWS.S3({ endpoint: process.env.AWS_ENDPOINT_URL, s3ForcePathStyle: true, signatureVersion: "v4" });
    const object = { Bucket: randomUUID(), Key: "order.txt" };
    await s3.createBucket({ Bucket: object.Bucket }).promise();
    await s3.putObject({ ...object, Body: "Grüße" }).promise();
    assert.equal((await s3.getObject(object).promise()).Body.toString(), "Grüße");

    // The SDK must accept the address at which the host offers the keys of a handler's AWS role.
    const url = (process.env.AWS_CONTAINER_CREDENTIALS_FULL_URI = "http://169.254.170.2/credentials");
    assert.equal(new AWS.RemoteCredentials().getECSFullUri(), url);
    delete process.env.AWS_CONTAINER_CREDENTIALS_FULL_URI;
  },

  async aws4fetch() {
    const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey, AWS_ENDPOINT_URL } = process.env;
    const aws = new AwsClient({ accessKeyId, secretAccessKey, service: "s3", region: "us-east-1" });
    const bucket = `${AWS_ENDPOINT_URL}/${randomUUID()}`;
    assert.equal((await aws.fetch(bucket, { method: "PUT" })).status, 200);
    assert.equal((await aws.fetch(`${bucket}/order.txt`, { method: "PUT", body: "Grüße" })).status, 200);
    assert.equal(await (await aws.fetch(`${bucket}/order.txt`)).text(), "Grüße");
  },

  async pino() {
    const line = await printedBy(() => pino().child({ order: "A-1" }).error(new RangeError("too many")));
    assert.deepEqual([line.order, line.err.message], ["A-1", "too many"]);
    assert.match(line.err.stack, /index\.js:\d+/);
  },

  async winston() {
    const line = await new Promise((resolve) => {
      const transport = new winston.transports.Console().on("logged", (info) =>
        resolve(JSON.parse(info[Symbol.for("message")])),
      );
      winston.createLogger({ format: winston.format.json(), transports: [transport] }).info("paid", { order: "A-1" });
    });
    assert.deepEqual(line, { level: "info", message: "paid", order: "A-1" });
  },

  "@aws-lambda-powertools/logger"(context) {
    const [logger, lines] = [new Logger({ serviceName: "orders" }), []];
    const { info } = logger.console;
    logger.console.info = (line) => (lines.push(JSON.parse(line)), info(line));
    logger.addContext(context);
    logger.info("paid");
    assert.deepEqual([lines[0].message, lines[0].function_request_id], ["paid", context.awsRequestId]);
  },

  "@aws-lambda-powertools/parser"(_, event) {
    // Parsing removes unknown fields, so the comparison finds those too.
    const schema = event.Records[0].Sns ? SnsSchema : SqsSchema;
    assert.deepEqual(schema.parse(event), event);
  },

  "date-fns"() {
    assert.equal(format(addBusinessDays(parseISO("2024-03-01T10:00:00Z"), 1), "EEEE, MMMM do"), "Monday, March 4th");
  },

  luxon() {
    const date = DateTime.fromISO("2024-01-31T10:00:00+09:00").plus({ months: 1 }).toUTC();
    assert.equal(date.toFormat("yyyy-MM-dd HH:mm"), "2024-02-29 01:00");
    assert.equal(date.setZone("Asia/Tokyo").toISO(), "2024-02-29T10:00:00.000+09:00");
  },

  async jose() {
    const key = randomBytes(32);
    const signed = await new SignJWT({ order: "A-1" }).setProtectedHeader({ alg: "HS256" }).sign(key);
    assert.equal((await jwtVerify(signed, key)).payload.order, "A-1");
    await assert.rejects(jwtVerify(signed, randomBytes(32)), { code: "ERR_JWS_SIGNATURE_VERIFICATION_FAILED" });

    const encrypted = await new EncryptJWT({ order: "A-1" })
      .setProtectedHeader({ alg: "dir", enc: "A256GCM" })
      .encrypt(key);
    assert.equal((await jwtDecrypt(encrypted, key)).payload.order, "A-1");
  },

  async "node-fetch"() {
    assert.equal((await (await nodeFetch(`${httpbin}/post`, { method: "POST", body: "Grüße" })).json()).data, "Grüße");
  },

  async got() {
    assert.deepEqual((await got.post(`${httpbin}/post`, { json: { order: "A-1" } }).json()).json, { order: "A-1" });
  },
};

export async function handler(event, context) {
  const [record] = event.Records;
  await jobs[record.body ?? record.Sns.Message](context, event);
}
