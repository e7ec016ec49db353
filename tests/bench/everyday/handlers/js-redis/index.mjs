import Redis from "ioredis";

const redis = new Redis(process.env.SERVICE_URL);

export const handler = async (event) => {
  for (const record of event.Records) {
    const order = JSON.parse(record.body);
    const cents = order.items.reduce((sum, item) => sum + item.quantity * item.cents, order.shipping);

    const isNew = await redis.hset("sums", order.id, cents);
    if (isNew) await redis.incr("orders");
  }
};
