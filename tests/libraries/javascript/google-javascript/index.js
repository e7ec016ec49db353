// A Cloud Run function that uses Google's usual clients. It also runs under the real Functions Framework.
const assert = require("node:assert/strict");

const { BigQuery } = require("@google-cloud/bigquery");
const { Firestore } = require("@google-cloud/firestore");
const functions = require("@google-cloud/functions-framework");
const { PubSub } = require("@google-cloud/pubsub");
const { SecretManagerServiceClient } = require("@google-cloud/secret-manager");
const { Storage } = require("@google-cloud/storage");
const { GoogleAuth } = require("google-auth-library");

const AUDIENCE = "https://service.example.com";

const auth = new GoogleAuth();
const bucket = new Storage().bucket("orders");
const table = new BigQuery().dataset("shop").table("orders");
const secrets = new SecretManagerServiceClient();
const topic = new PubSub().topic("results");
const order = new Firestore().doc("orders/1");

functions.cloudEvent("job", async (event) => {
  assert.equal(event.type, "google.cloud.pubsub.topic.v1.messagePublished");

  const [content] = await bucket.file("input.txt").download();
  const text = content.toString();
  assert.equal(text, "hello");
  await bucket.file("output.txt").save(text);

  await table.insert([{ insertId: "1", json: { id: "1", text } }], { raw: true });

  const name = `projects/${await auth.getProjectId()}/secrets/token/versions/latest`;
  const [version] = await secrets.accessSecretVersion({ name });
  assert.equal(version.payload.data.toString(), "s3cret");

  assert.ok(await topic.publishMessage({ data: content }));

  await order.set({ text });
  assert.deepEqual((await order.get()).data(), { text });

  const client = await auth.getIdTokenClient(AUDIENCE);
  const token = await client.idTokenProvider.fetchIdToken(AUDIENCE);
  assert.equal(JSON.parse(Buffer.from(token.split(".")[1], "base64")).aud, AUDIENCE);
});
