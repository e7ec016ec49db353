// Limits the concurrent requests of an agent to its `maxSockets`. Programs use that to spare a server, or to keep their
// requests in order.

/** For each agent and server, the `start` of each open request, the oldest first. */
const lines = new WeakMap();

/** Calls `start` when it's the request's turn. Returns the function that ends the turn, or stops waiting for it. */
export function takeTurn(agent, server, start) {
  const limit = agent?.maxSockets || Infinity;
  if (limit === Infinity) return void start();

  if (!lines.has(agent)) lines.set(agent, new Map());
  const servers = lines.get(agent);
  if (!servers.has(server)) servers.set(server, []);
  const line = servers.get(server);
  if (line.push(start) <= limit) start();

  return () => {
    const place = line.indexOf(start);
    if (place < 0) return;
    line.splice(place, 1);
    if (line.length === 0) servers.delete(server);
    else if (place < limit) line[limit - 1]?.();
  };
}
