// Runs fauxqs, an SQS emulator, and puts orders directly into its queues while the benchmark runs. Sending them by HTTP
// would take processor time from the measured consumers. Filling a queue with a million messages in advance would slow
// fauxqs down.
// Usage: node sqs.mjs FOLDER_OF_FAUXQS
import { serve, timed } from "./control.mjs";
import { order } from "./order.mjs";

const load = (path) => import(`${process.argv[2]}/node_modules/fauxqs/dist/${path}.js`);
const { buildApp } = await load("app");
const { S3Store } = await load("s3/s3Store");
const { SnsStore } = await load("sns/snsStore");
const { SqsStore } = await load("sqs/sqsStore");

const sqsStore = new SqsStore();
// Without a configured host, queue URLs contain the request's address, so they need no DNS.
sqsStore.host = "";
const app = buildApp({ logger: false, stores: { sqsStore, snsStore: new SnsStore(), s3Store: new S3Store() } });
const endpoint = await app.listen({ host: "127.0.0.1", port: 0 });

let nextId = 1;
// The number of messages sent since `reset`, minus those that `drain` has removed.
let sent = 0;

function send(name, count) {
  const queue = sqsStore.getQueueByName(name);
  for (let index = 0; index < count; index++) queue.enqueue(SqsStore.createMessage(order(nextId++)));
  sent += count;
}

await serve({
  endpoint: () => endpoint,

  create(name) {
    sqsStore.createQueue(name, `${endpoint}/000000000000/${name}`, `arn:aws:sqs:us-east-1:000000000000:${name}`);
  },

  send: timed(send),

  // Removes all waiting messages. Returns how many messages the consumer has deleted since `reset`, or null while some
  // are still in flight.
  drain() {
    let inFlight = 0;
    for (const queue of sqsStore.allQueues()) {
      sent -= queue.messages.splice(0).length;
      inFlight += queue.inflightMessages.size;
    }
    return inFlight === 0 ? sent : null;
  },

  reset() {
    for (const queue of sqsStore.allQueues()) queue.purge();
    sent = 0;
  },
});
