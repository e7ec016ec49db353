// Runs a Lambda function with amqplib, and exits at the first error.
// Usage: node worker.mjs HANDLER_FOLDER ADDRESS QUEUE CONCURRENCY
import amqp from "amqplib";

const [folder, address, queue, concurrency] = process.argv.slice(2);
const { handler } = await import(`${folder}/index.mjs`);
const connection = await amqp.connect(`amqp://${address}`, { noDelay: true });
const channel = await connection.createChannel();

await channel.prefetch(Number(concurrency));
await channel.consume(queue, async (message) => {
  await handler({ Records: [{ messageId: message.properties.messageId, body: message.content.toString() }] });
  channel.ack(message);
});
