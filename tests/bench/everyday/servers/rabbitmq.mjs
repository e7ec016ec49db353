// Puts orders into quorum queues of RabbitMQ. The commands are those of sqs.mjs.
// Usage: node rabbitmq.mjs FOLDER_OF_THE_WORKER ADDRESS CONTROL_SOCKET
import { createRequire } from "node:module";
import { connect } from "node:net";
import { text } from "node:stream/consumers";

import { serve, timed } from "./control.mjs";
import { order } from "./order.mjs";

const [folder, address, controlSocket] = process.argv.slice(2);
const amqp = createRequire(`${folder}/`)("amqplib");
const connection = await amqp.connect(`amqp://${address}`, { noDelay: true });
const channel = await connection.createConfirmChannel();

const queues = [];
let nextId = 1;
// The number of messages sent since `reset`, minus those that `drain` has removed.
let sent = 0;

async function send(name, count) {
  for (const lastId = nextId + count; nextId < lastId; nextId++) {
    channel.sendToQueue(name, Buffer.from(order(nextId)), { persistent: true, messageId: String(nextId) });
  }
  await channel.waitForConfirms();
  sent += count;
}

// Counts the queue's messages, including those in flight. AMQP doesn't report those, so this asks the server through
// its control socket.
async function depth(name) {
  const socket = connect(controlSocket);
  socket.write(`control:depth(<<"${name}">>).\n`);
  return Number((await text(socket)).replace("ok ", ""));
}

async function drain() {
  let inFlight = 0;
  for (const name of queues) {
    const { messageCount } = await channel.purgeQueue(name);
    sent -= messageCount;
    inFlight += await depth(name);
  }
  return inFlight === 0 ? sent : null;
}

await serve({
  endpoint: () => address,

  async create(name) {
    await channel.assertQueue(name, { arguments: { "x-queue-type": "quorum" } });
    queues.push(name);
  },

  send: timed(send),

  drain,

  async reset() {
    await drain();
    sent = 0;
  },
});
