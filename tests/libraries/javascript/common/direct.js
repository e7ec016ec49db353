// Checks which requests of the AWS SDK skip `node:http`, and that they give the same results.
import assert from "node:assert/strict";
import https from "node:https";
import { Readable } from "node:stream";
import { json } from "node:stream/consumers";

import { PutObjectCommand, S3Client } from "@aws-sdk/client-s3";

const { hostname, port, pathname } = new URL(process.env.HTTPBIN_URL);

/** Returns a function that sends a request with the SDK's request handler, and returns the response. */
async function connect(settings) {
  const { requestHandler } = new S3Client({ requestHandler: settings }).config;
  const request = { method: "POST", protocol: "https:", hostname, port, path: `${pathname}/anything`, headers: {} };
  const send = async (changes, options) => (await requestHandler.handle({ ...request, ...changes }, options)).response;

  // A handler's first request is never direct.
  await send().then(({ body }) => json(body), String);
  return send;
}

/** Only a response from `node:http` has a `req`. */
async function summarize({ statusCode, reason, headers: { date, ...headers }, body }) {
  return { isDirect: !body.req, statusCode, reason, headers, echo: await json(body) };
}

export async function checkDirectRequests(s3, object) {
  const put = new PutObjectCommand({ ...object, Body: "text" });
  const expectDirect = (next) => async (values) => {
    const result = await next(values);
    assert.equal(result.response.body.req, undefined);
    return result;
  };
  put.middlewareStack.add(expectDirect, { step: "deserialize", priority: "low" });
  await s3.send(put);

  const send = await connect({});
  const query = { "a b": ["ä", "*"], empty: null };
  for (const body of [undefined, "Grüße", Buffer.from("-bytes").subarray(1), "x".repeat(200_000)]) {
    const request = { query, body, headers: { "X-Order": "A-1" } };
    const usual = await summarize(await send(request, { abortSignal: new AbortController().signal }));
    assert.equal(usual.isDirect, false);
    assert.deepEqual(await summarize(await send(request)), { ...usual, isDirect: true });
  }

  const streamed = await summarize(await send({ body: Readable.from(["text"]), headers: { "content-length": "4" } }));
  assert.equal(streamed.echo.data, "text");
  await assert.rejects(send({ port: 1 }), { code: "EACCES" });
  await assert.rejects(send({ headers: { host: "example.com" } }), /another server/);

  for (const settings of [{ socketTimeout: 50 }, { requestTimeout: 50, throwOnRequestTimeout: true }])
    await assert.rejects((await connect(settings))({ path: `${pathname}/delay/3` }), { name: "TimeoutError" });
  await assert.rejects((await connect({ httpsAgent: { localAddress: "::1" } }))(), { code: "ERR_NOT_SUPPORTED" });

  const { request } = https;
  https.request = (...values) => request(...values);
  const traced = await send().finally(() => (https.request = request));
  assert.equal((await summarize(traced)).isDirect, false);
}
