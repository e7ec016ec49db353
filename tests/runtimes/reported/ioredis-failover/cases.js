// Redis closes the connection after each message, as in a failover. The next message must get a new connection.
import Redis from "ioredis";

let redis;

export async function lifecycleReconnects({ effects, number }) {
  redis ??= new Redis(process.env.REDIS_URL);
  const key = `orders:${effects}`;
  if (number === 0) await redis.del(key);
  const count = await redis.incr(key);

  // Redis answers first, and then closes this connection. Other clients keep theirs.
  await redis.client("KILL", "ID", await redis.client("ID"), "SKIPME", "no");
  return count;
}
