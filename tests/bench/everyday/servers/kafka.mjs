// Puts orders into topics of Kafka. The commands are those of sqs.mjs. A topic's consumer group has the topic's name.
// Usage: node kafka.mjs FOLDER_OF_THE_WORKER ADDRESS CONTROL_ADDRESS
import { connect } from "node:net";
import { json } from "node:stream/consumers";

import { serve, timed } from "./control.mjs";
import { order } from "./order.mjs";

const PARTITIONS = 6;
const KEYS = 1000;

const [, address, controlAddress] = process.argv.slice(2);

const topics = [];
let nextId = 1;
let sent = 0;

// Sends a request to the test broker's control port. tests/brokers/kafka/Node.java defines the requests.
async function call(request) {
  const [host, port] = controlAddress.split(":");
  const socket = connect(port, host);
  socket.write(`${JSON.stringify(request)}\n`);
  const { ok, error } = await json(socket);
  if (error) throw new Error(error);
  return ok;
}

const lag = (topic) => call({ do: "lag", topic, group: topic });

async function send(topic, count) {
  const record = (id) => ({ key: String(id % KEYS), value: order(id), headers: {} });
  await call({ do: "send", topic, records: Array.from({ length: count }, () => record(nextId++)) });
  sent += count;
}

// Kafka can't remove waiting records, so the consumer must finish the backlog. Once it has, returns the number of
// records sent since `reset`. Until then, returns null.
async function drain() {
  const lags = await Promise.all(topics.map(lag));
  return lags.every((left) => left === 0) ? sent : null;
}

await serve({
  endpoint: () => address,

  async create(topic) {
    await call({ do: "create", topic, partitions: PARTITIONS, settings: {} });
    topics.push(topic);
  },

  send: timed(send),

  drain,

  async reset() {
    await drain();
    sent = 0;
  },
});
