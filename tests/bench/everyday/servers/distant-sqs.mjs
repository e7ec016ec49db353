// A stub of SQS that answers after 10 ms, and whose queue `orders` never runs empty. It needs far less processor time
// than an emulator, so that the consumer is what limits the rate. Other queues only count what they get.
import { once } from "node:events";
import { createServer } from "node:http";

import { serve } from "./control.mjs";
import { order } from "./order.mjs";

const DELAY_MS = 10;

let nextId = 1;
let counts;
// The receipts of the released messages whose delay has passed. A receipt is `ID-DELIVERIES`.
let due;
reset();

function reset() {
  counts = { deleted: 0, published: 0, deadLetters: 0 };
  due = [];
}

function deliver() {
  const [id, earlier] = due.shift()?.split("-").map(Number) ?? [nextId++, 0];
  return {
    MessageId: `order-${id}`,
    ReceiptHandle: `${id}-${earlier + 1}`,
    Body: order(id),
    Attributes: { ApproximateReceiveCount: `${earlier + 1}`, SentTimestamp: `${Date.now()}` },
  };
}

// Returns the actions for one entry and for a batch of them.
const withBatch = (name, action) => ({
  [name]: (request) => action(request, request.QueueUrl),
  [`${name}Batch`]: ({ Entries, QueueUrl }) => ({
    Successful: Entries.map((entry) => ({ Id: entry.Id, ...action(entry, QueueUrl) })),
    Failed: [],
  }),
});

const queueUrl = ({ QueueName }) => ({ QueueUrl: `${endpoint}/000000000000/${QueueName}` });

const actions = {
  GetQueueUrl: queueUrl,
  CreateQueue: queueUrl,
  GetQueueAttributes: ({ QueueUrl }) => ({
    Attributes: {
      QueueArn: `arn:aws:sqs:us-east-1:000000000000:${QueueUrl.split("/").pop()}`,
      ApproximateNumberOfMessages: QueueUrl.endsWith("/orders") ? "1000000" : "0",
      MaximumMessageSize: "262144",
      MessageRetentionPeriod: "1209600",
      VisibilityTimeout: "60",
    },
  }),
  ReceiveMessage: ({ MaxNumberOfMessages = 1 }) => ({ Messages: Array.from({ length: MaxNumberOfMessages }, deliver) }),
  ...withBatch("DeleteMessage", () => void counts.deleted++),
  ...withBatch("ChangeMessageVisibility", ({ ReceiptHandle, VisibilityTimeout }) => {
    const queue = due;
    setTimeout(() => queue.push(ReceiptHandle), VisibilityTimeout * 1000);
  }),
  ...withBatch("SendMessage", (_, url) => {
    counts[url.endsWith("/events") ? "published" : "deadLetters"]++;
    return { MessageId: `sent-${nextId++}`, MD5OfMessageBody: "" };
  }),
};

const server = createServer({ keepAliveTimeout: 600_000 }, (request, response) => {
  let body = "";
  request.setEncoding("utf8").on("data", (chunk) => (body += chunk));
  request.on("end", () => setTimeout(answer, DELAY_MS));

  function answer() {
    const action = actions[request.headers["x-amz-target"].split(".").pop()];
    const text = JSON.stringify(action?.(JSON.parse(body)) ?? {});
    response.writeHead(200, { "content-type": "application/x-amz-json-1.0" }).end(text);
  }
});
await once(server.listen({ host: "127.0.0.1", port: 0, backlog: 1024 }), "listening");
const endpoint = `http://127.0.0.1:${server.address().port}`;

await serve({
  endpoint: () => endpoint,
  reset,
  counts: () => ({ ...counts, seconds: performance.now() / 1000 }),
});
