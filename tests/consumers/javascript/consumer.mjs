// A consumer as it is before docs/guides/consumers.md changes it.
import Redis from "ioredis";
import nodemailer from "nodemailer";

const redis = new Redis(process.env.REDIS_URL);
const mailer = nodemailer.createTransport(process.env.SMTP_URL);
async function confirm({ customer, email }) {
  const count = await redis.incr(`orders:${customer}`);
  await mailer.sendMail({ from: "shop@example.com", to: email, subject: `Order ${count}` });
}
import { Kafka } from "kafkajs";
const consumer = new Kafka({ brokers: ["kafka:9092"] }).consumer({ groupId: "mail" });
await consumer.connect();
await consumer.subscribe({ topic: "orders" });
await consumer.run({ eachMessage: ({ message }) => confirm(JSON.parse(message.value)) });
