// Cloud Run functions for tests. The message's ID chooses what the registered function does. The variable STYLE chooses
// one of `styles` as the export `background`, which stands for a function that isn't registered.
import net from "node:net";

import { cloudEvent } from "@google-cloud/functions-framework";
import { Queue } from "@google-cloud/pubsub/build/src/publisher/message-queues.js";
import { reject } from "pumphouse";

const { FUNCTION_TARGET, FUNCTION_SIGNATURE_TYPE, STYLE } = process.env;
const report = (...values) => reject([FUNCTION_TARGET, FUNCTION_SIGNATURE_TYPE, ...values].join(" "));

const queue = new Queue();
const publish = (text) => new Promise((done, fail) => queue.add(text, (error) => (error ? fail(error) : done())));
export const publishUnawaited = async () => void publish("refused");

const failLater = () => void setTimeout(() => JSON.parse("{"), 5);

const cases = {
  event: ({ data }) => report(atob(data.message.data)),
  returns: async () => ({ batchItemFailures: [{}] }),
  "late-error": failLater,
  "unawaited-pause": async () => failLater(),
  "uncleared-timeout": async () => void setTimeout(() => {}, 600_000),
  "open-socket"({ data }) {
    net.connect(atob(data.message.data), "127.0.0.1").resume().write("hello");
  },
  *generator() {},
  publishes: async () => void publish("accepted"),
  "unawaited-publish": publishUnawaited,
  "unawaited-retry": async () => void publish("accepted").then(failLater),
  interrupted() {
    publish("refused");
    throw new Error("interrupted");
  },
};

cloudEvent("on-message", (event) => cases[event.id](event));

const styles = {
  plain: async (message, context) => report(atob(message.data), context.eventId, context.eventType),
  cloudevent: async (event) => reject(atob(event.data.message.data)),
  message: async (message) => reject(atob(message.data)),
  wrapped: (...values) => styles.cloudevent(...values),
  firebase: Object.assign((event) => styles.cloudevent(event), { __endpoint: { platform: "gcfv2" } }),
  lambda: async (event, _context) => event.Records?.forEach(console.log),
  async "catching-lambda"(event, _context) {
    try {
      for (const record of event.Records ?? []) console.log(record);
    } catch {
      // The function hides its error.
    }
  },
  "both-clouds": async (event, _context) => reject(event.Records ? event.Records[0].body : atob(event.data)),
  callback(_, { eventId }, callback) {
    if (eventId !== "never") setTimeout(callback, 5, eventId === "fails" && new Error("late"));
  },
};

export const background = styles[STYLE];
