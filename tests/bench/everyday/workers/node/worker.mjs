// Runs a Lambda function with sqs-consumer, and exits at the first error.
// Usage: node worker.mjs HANDLER_FOLDER SQS_ENDPOINT QUEUE CONCURRENCY
import { SQSClient } from "@aws-sdk/client-sqs";
import { Consumer } from "sqs-consumer";

const BATCH = 10;

const [folder, endpoint, queue, concurrency] = process.argv.slice(2);
const { handler } = await import(`${folder}/index.mjs`);
const sqs = new SQSClient({ endpoint });

// The consumer deletes the returned messages with one request.
async function handleMessageBatch(messages) {
  await Promise.all(
    messages.map(({ MessageId, Body }) => handler({ Records: [{ messageId: MessageId, body: Body }] })),
  );
  return messages;
}

// A consumer has only one batch in flight, so start as many consumers as the concurrency needs.
for (let inFlight = 0; inFlight < Number(concurrency); inFlight += BATCH) {
  const queueUrl = `${endpoint}/000000000000/${queue}`;
  const consumer = Consumer.create({ sqs, queueUrl, batchSize: BATCH, handleMessageBatch });
  consumer.on("error", (error) => {
    console.error(error);
    process.exit(1);
  });
  consumer.start();
}
