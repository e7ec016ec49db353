// Runs a Lambda function with KafkaJS. It handles each batch concurrently, unless it must keep the order.
// Usage: node worker.mjs HANDLER_FOLDER ADDRESS TOPIC CONCURRENCY [ordered]
import { Kafka } from "kafkajs";

const PARTITIONS = 6;

const [folder, address, topic, concurrency, mode] = process.argv.slice(2);
const { handler } = await import(`${folder}/index.mjs`);
const consumer = new Kafka({ brokers: [address] }).consumer({ groupId: topic, maxWaitTimeInMs: 100 });

const handle = (message) => handler({ Records: [{ messageId: message.offset, body: message.value.toString() }] });

// Handles one partition's batch, with that partition's share of the concurrency. Adding the partition's number before
// the division spreads the remainder, so the shares add up to exactly `concurrency`.
async function eachBatch({ batch }) {
  const messages = batch.messages.values();
  const work = async () => {
    for (const message of messages) await handle(message);
  };
  const share = Math.max(1, Math.floor((Number(concurrency) + batch.partition) / PARTITIONS));
  await Promise.all(Array.from({ length: share }, work));
}

await consumer.connect();
await consumer.subscribe({ topic, fromBeginning: true });
await consumer.run({
  partitionsConsumedConcurrently: PARTITIONS,
  ...(mode === "ordered" ? { eachMessage: ({ message }) => handle(message) } : { eachBatch }),
});
