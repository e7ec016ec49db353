// Builds pieces of a host's TOML configuration for the tests.

import { guest } from "./host.js";

/**
 * A handler such as `acme/billing`. It runs the test component `guestName`. Without one, the test must deploy a
 * component.
 */
export function handler(name, guestName) {
  const component = guestName ? `component = "${guest(guestName)}"` : "";
  return `
[tenants.${name.replace("/", ".handlers.")}]
${component}
`;
}

/**
 * A subscription that reads the embedded queue of the same name. A message that fails three times becomes a dead
 * letter.
 */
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
