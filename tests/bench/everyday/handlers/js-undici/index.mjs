import { request } from "undici";

const { SERVICE_URL, SERVICE_TOKEN } = process.env;

export const handler = async (event) => {
  for (const record of event.Records) {
    const order = JSON.parse(record.body);
    const cents = order.items.reduce((sum, item) => sum + item.quantity * item.cents, order.shipping);

    const { statusCode, body } = await request(`${SERVICE_URL}/orders`, {
      method: "POST",
      headers: { authorization: `Bearer ${SERVICE_TOKEN}`, "content-type": "application/json" },
      body: JSON.stringify({ id: order.id, cents }),
      signal: AbortSignal.timeout(5000),
    });
    if (statusCode !== 200 || !(await body.json()).accepted) {
      throw new Error(`the service refused an order with status ${statusCode}`);
    }
  }
};
