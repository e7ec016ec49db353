// Runs a Lambda function in workerd, and exits at the first error. workerd has no client for a broker, so this calls
// SQS with signed requests. Each batch is one invocation, as with Cloudflare Queues.
import { AwsClient } from "aws4fetch";
import { handler } from "handler";

const BATCH = 10;

const { QUEUE_URL, CONCURRENCY, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION } = process.env;
const endpoint = new URL(QUEUE_URL).origin;
const aws = new AwsClient({
  accessKeyId: AWS_ACCESS_KEY_ID,
  secretAccessKey: AWS_SECRET_ACCESS_KEY,
  region: AWS_REGION,
  service: "sqs",
});

async function sqs(action, parameters) {
  const response = await aws.fetch(endpoint, {
    headers: { "content-type": "application/x-amz-json-1.0", "x-amz-target": `AmazonSQS.${action}` },
    body: JSON.stringify({ QueueUrl: QUEUE_URL, ...parameters }),
  });
  if (!response.ok) throw new Error(`${action} failed: ${await response.text()}`);
  return response.json();
}

async function handle({ MessageId, Body, ReceiptHandle }) {
  await handler({ Records: [{ messageId: MessageId, body: Body }] });
  return { Id: MessageId, ReceiptHandle };
}

export default {
  async fetch() {
    const { Messages = [] } = await sqs("ReceiveMessage", { MaxNumberOfMessages: BATCH, WaitTimeSeconds: 20 });
    if (Messages.length > 0) await sqs("DeleteMessageBatch", { Entries: await Promise.all(Messages.map(handle)) });
    return new Response(null, { status: 204 });
  },

  async test(_controller, env) {
    const consume = async () => {
      for (;;) await env.SELF.fetch("http://consumer/");
    };
    await Promise.all(Array.from({ length: CONCURRENCY / BATCH }, consume));
  },
};
