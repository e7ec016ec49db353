// Refuses the clients of message brokers. They can't work even with a socket, because an instance is frozen between
// messages, and then reads nothing and answers no heartbeat.

const CLIENTS = [
  ...["kafkajs", "kafka-node", "node-rdkafka", "@confluentinc/kafka-javascript", "@platformatic/kafka"],
  ...["amqplib", "amqp", "amqp-connection-manager", "@cloudamqp/amqp-client", "rabbitmq-client", "rascal"],
  "rocketmq-client-nodejs",
];

const REASON =
  "is a broker's client, but the host talks to brokers; receive with a subscription, and send with `publish` " +
  "(see docs/guides/consumers.md)";

export default {
  refuses: Object.fromEntries(CLIENTS.map((name) => [name, REASON])),
  warnsIfIndirect: true,
};
