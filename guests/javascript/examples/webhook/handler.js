// Sends each message to a customer's server, signed as https://www.standardwebhooks.com describes.
//
// The message is { "url": "https://…", "event": { … } }. The handler needs these grants:
//
//   grants.secrets.WEBHOOK_KEY = { env = "WEBHOOK_KEY" }
//   grants.http = [{ host = "*", methods = ["POST"] }]
import { createHmac } from "node:crypto";

import { DeliveryError, Unacceptable, ack, defer, secret } from "pumphouse";

export async function handle(message) {
  const { url, event } = message.json() ?? {};
  if (!URL.canParse(url) || event === undefined) throw new Unacceptable("the message needs a url and an event");

  // The ID stays the same if the message is delivered again, so the receiver can drop duplicates.
  const [body, timestamp] = [JSON.stringify(event), Math.floor(Date.now() / 1000)];
  const signature = createHmac("sha256", secret("WEBHOOK_KEY"))
    .update(`${message.id}.${timestamp}.${body}`)
    .digest("base64");
  const headers = {
    "content-type": "application/json",
    "webhook-id": message.id,
    "webhook-timestamp": String(timestamp),
    "webhook-signature": `v1,${signature}`,
  };

  const response = await fetch(url, {
    method: "POST",
    headers,
    body,
    redirect: "manual",
    signal: AbortSignal.timeout(15_000),
  });
  if (response.status === 410) throw new DeliveryError("the receiver wants no more webhooks");
  return response.ok ? ack() : defer();
}
