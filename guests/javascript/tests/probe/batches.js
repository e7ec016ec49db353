// A handler for batches. The first message's ID says how it answers.
import { ack, defer, publish, reject } from "pumphouse";

const outcomes = { ack: ack(), defer: defer(), reject: reject("invalid") };

const cases = {
  each(messages) {
    for (const message of messages) publish("audit", message.id, { causedBy: message });
    return messages.map((message) => outcomes[message.text()]);
  },
  all: async () => ack(),
  short: () => [ack()],
  "reject-all": () => reject("too large"),
  "without-cause"() {
    try {
      publish("audit", "");
    } catch {
      // The call must fail anyway.
    }
    return ack();
  },
};

export const handleBatch = process.env.NO_BATCHES ? undefined : (messages) => cases[messages[0].id](messages);
