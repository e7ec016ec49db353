// Puts orders into topics of Kafka. The commands are those of sqs.mjs. A topic's group has its name.
// Usage: node kafka.mjs FOLDER_OF_THE_WORKER ADDRESS CONTROL_ADDRESS
import { connect } from "node:net";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

import { serve } from "./control.mjs";
import { order } from "./order.mjs";

const PARTITIONS = 6;
const KEYS = 1000;
const BACKLOG = 2000;
const REFILL_MS = 200;

const [, address, controlAddress] = process.argv.slice(2);

const topics = [];
let nextId = 1;
let sent = 0;
let stopRefill = async () => {};

// The requests are in tests/brokers/kafka/Node.java.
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

async function fill(topic) {
  const missing = BACKLOG - (await lag(topic));
  if (missing > 0) await send(topic, missing);
}

// Records can't be taken back, so the consumer must finish the backlog.
async function drain() {
  await stopRefill();
  const lags = await Promise.all(topics.map(lag));
  return lags.every((left) => left === 0) ? sent : null;
}

await serve({
  endpoint: () => address,

  async create(topic) {
    await call({ do: "create", topic, partitions: PARTITIONS, settings: {} });
    topics.push(topic);
  },

  send: (topic) => send(topic, 1),

  async supply(topic) {
    await fill(topic);
    let isStopped = false;
    const refill = (async () => {
      for (; !isStopped; await sleep(REFILL_MS)) await fill(topic);
    })();
    stopRefill = () => {
      isStopped = true;
      return refill;
    };
  },

  drain,

  async reset() {
    await drain();
    sent = 0;
  },
});
