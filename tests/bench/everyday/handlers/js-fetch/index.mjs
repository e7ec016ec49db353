const { SERVICE_URL, SERVICE_TOKEN, VARIANT } = process.env;
const TIMEOUT_MS = 5000;
const authorization = `Bearer ${SERVICE_TOKEN}`;

async function check(response) {
  if (!response.ok || !(await response.json()).accepted) {
    throw new Error(`the service refused an order with status ${response.status}`);
  }
}

async function post(path, summary) {
  const options = {
    method: "POST",
    headers: { authorization, "content-type": "application/json" },
    body: JSON.stringify(summary),
  };
  if (VARIANT !== "plain") options.signal = AbortSignal.timeout(TIMEOUT_MS);
  await check(await fetch(`${SERVICE_URL}${path}`, options));
}

async function get(path, { id, cents }) {
  const options = { headers: { authorization }, signal: AbortSignal.timeout(TIMEOUT_MS) };
  await check(await fetch(`${SERVICE_URL}${path}?id=${id}&cents=${cents}`, options));
}

function summarize(record) {
  const order = JSON.parse(record.body);
  const cents = order.items.reduce((sum, item) => sum + item.quantity * item.cents, order.shipping);
  return { id: order.id, cents };
}

export const handler = async (event) => {
  if (VARIANT === "batch") {
    await Promise.all(event.Records.map((record) => post("/orders", summarize(record))));
    return;
  }

  for (const record of event.Records) {
    const summary = summarize(record);

    if (VARIANT === "get") {
      await get("/orders", summary);
    } else if (VARIANT === "two") {
      await Promise.all([post("/orders", summary), post("/audit", summary)]);
    } else {
      await post("/orders", summary);
    }
  }
};
