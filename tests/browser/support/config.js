// Parts of configurations.

import { guest } from "./host.js";

/** A handler such as `acme/billing`. It runs this guest, or else takes uploads. */
export function handler(name, guestName) {
  const component = guestName ? `component = "${guest(guestName)}"` : "";
  return `
[tenants.${name.replace("/", ".handlers.")}]
${component}
`;
}

/** A subscription of the queue with the same name. A message that fails becomes a dead letter. */
export function subscription(name, handlerName, moreKeys = "") {
  return `
[subscriptions.${name}]
source.embedded.queue = "${name}"
handler = "${handlerName}"
max_deliveries = 3
retry.backoff = "1ms"
dead_letter.embedded.queue = "${name}-dead-letter"
${moreKeys}
`;
}

/** A handler such as `acme/billing` with its subscription, here `billing`. */
export function service(handlerName, guestName, moreKeys) {
  const name = handlerName.split("/")[1];
  return handler(handlerName, guestName) + subscription(name, handlerName, moreKeys);
}
