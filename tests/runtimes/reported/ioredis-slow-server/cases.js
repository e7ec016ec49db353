// The handler stops waiting for a slow write. Redis must still get that write only once.
import Redis from "ioredis";

// Writes first, and answers 200 ms later. A blocking command wouldn't do: Redis drops it if its connection closes.
const SLOW_INCREMENT = `
  local function now()
    local time = redis.call("TIME")
    return time[1] * 1000 + time[2] / 1000
  end

  local count = redis.call("INCR", KEYS[1])
  local deadline = now() + 200
  while now() < deadline do end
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
