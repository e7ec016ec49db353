// Clients of brokers can't work even with a socket, because an idle instance reads nothing and answers no heartbeat.

export const BROKER_CLIENTS = [
  ...["kafkajs", "kafka-node", "node-rdkafka", "@confluentinc/kafka-javascript", "@platformatic/kafka"],
  ...["amqplib", "amqp", "amqp-connection-manager", "@cloudamqp/amqp-client", "rabbitmq-client", "rascal"],
  "rocketmq-client-nodejs",
];

export const BROKER_ADVICE =
  "is a broker's client, but the host talks to brokers; receive with a subscription, and send with `publish` " +
  "(see docs/guides/consumers.md)";

/** A library may import a client without using it, so this only warns. */
export function warnAboutBrokerClients(files) {
  for (const name of BROKER_CLIENTS) {
    if (files.some((file) => file.includes(`node_modules/${name}/`)))
      console.error(`warning: a library imports ${name}, which ${BROKER_ADVICE}`);
  }
}
