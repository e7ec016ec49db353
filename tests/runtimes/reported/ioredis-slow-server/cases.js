// The handler stops waiting for a slow write. Redis must still get that write only once.
import Redis from "ioredis";

// Writes first, and then keeps Redis busy until after the next message has started. A blocking command wouldn't do:
// Redis drops it if its connection closes.
const SLOW_INCREMENT = `
  local count = redis.call("INCR", KEYS[1])
  local start = os.clock()
  while os.clock() < start + 3 do end
  return count
`;

let redis;

export async function lifecycleStopsWaitingForWrite({ effects, number }) {
  redis ??= new Redis(process.env.REDIS_URL);
  const key = `writes:${effects}`;
  if (number > 0) return redis.get(key);

  // Otherwise Redis would answer other connections with an error if a busy machine slows the script down.
  await redis.config("SET", "busy-reply-threshold", 60_000);
  await redis.del(key);
  const timeout = new Promise((resolve) => setTimeout(resolve, 20));
  await Promise.race([redis.eval(SLOW_INCREMENT, 1, key), timeout]);
  return "sent";
}
