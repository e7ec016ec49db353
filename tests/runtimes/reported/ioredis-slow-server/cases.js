// The handler stops waiting for a slow write. Redis must still get that write only once.
import Redis from "ioredis";

// Writes first, and then keeps Redis busy for a moment. It counts, because Redis's clock stands still in a script. A
// blocking command wouldn't do: Redis drops it if its connection closes.
const SLOW_INCREMENT = `
  local count = redis.call("INCR", KEYS[1])
  for _ = 1, 30000000 do end
  return count
`;

let redis;

export async function lifecycleStopsWaitingForWrite({ effects, number }) {
  redis ??= new Redis(process.env.REDIS_URL);
  const key = `writes:${effects}`;
  if (number > 0) return redis.get(key);

  await redis.del(key);
  const timeout = new Promise((resolve) => setTimeout(resolve, 20));
  await Promise.race([redis.eval(SLOW_INCREMENT, 1, key), timeout]);
  return "sent";
}
