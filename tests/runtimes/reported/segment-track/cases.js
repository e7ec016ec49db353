// Segment's `track` returns immediately, and a timer sends the events later.
import { Analytics } from "@segment/analytics-node";

let analytics;

/** Posts only each event's name, because Segment adds times and random ids to its requests. */
async function postEventNames(url, request) {
  const { batch } = JSON.parse(request.body);
  const responses = await Promise.all(batch.map(({ event }) => fetch(url, { method: "POST", body: event })));
  return responses[0];
}

export function lifecycleTrack({ effects, number }) {
  const { origin, pathname } = new URL(effects);
  analytics ??= new Analytics({
    writeKey: "test",
    host: origin,
    path: pathname,
    flushInterval: 100,
    httpClient: postEventNames,
  });

  analytics.track({ userId: "anna", event: `Order ${number} Placed` });
  return "tracked";
}
