// A function for Lambda. The message's ID says how it answers.
import { defer, reject } from "pumphouse";

import { background, publishUnawaited } from "./google.js";

const failures = (record) => ({ batchItemFailures: [{ itemIdentifier: record.messageId }] });

const send = () => fetch("http://127.0.0.1:1", { method: "POST", body: "not granted" });
let connecting;
const connect = () => (connecting ??= send().catch(() => {}));

const cases = {
  text: async (record) => JSON.stringify(failures(record)),
  unawaited: async () => void send(),
  "unawaited-publish": publishUnawaited,
  interrupted: () => (connect(), JSON.parse("{")),
  "after-interruption": (_, __, callback) => void connect().then(() => callback(new Error("connected"))),
  returns: async () => ({ batchItemFailures: [] }),
  names: async (record) => failures(record),
  plain: (record) => failures(record),
  malformed: async () => ({ batchItemFailures: [{}] }),
  throws: async (record, context) =>
    Promise.reject(new Error(`${record.body} ${context.getRemainingTimeInMillis() > 0}`)),
  async quotes({ eventSourceARN, awsRegion, receiptHandle }) {
    throw new Error(`${eventSourceARN} ${awsRegion} ${receiptHandle}`);
  },
  wrapped() {
    const recordErrors = [new Error("invalid order", { cause: new RangeError("[\n  amount\n]") })];
    throw Object.assign(new Error("All records failed"), { recordErrors });
  },
  callback: (record, _, callback) => void setTimeout(callback, 5, null, failures(record)),
  "callback-error": (_, __, callback) => void setTimeout(callback, 5, new Error("late")),
  // Like Elastic APM, which sends its events before it passes the answer on.
  async agent(record, context) {
    const { succeed } = context;
    context.succeed = () => void setTimeout(succeed, 5, failures(record));
  },
  defers: async () => defer(),
  rejects: () => reject("invalid"),
  *generator() {},
  async *"async-generator"() {},
  "unawaited-callback": async (_, __, callback) => void send().catch(() => callback(new Error("not sent"))),
  "late-error": () => void setTimeout(() => JSON.parse("{"), 5),
};

const runCase = ({ Records: [record] }, context, callback) => cases[record.messageId](record, context, callback);

// If the variable STYLE is set, we export a Cloud Run function instead. That imitates a user who has built one as a
// Lambda function by mistake.
export const handler = background ?? runCase;
