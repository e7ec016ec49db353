import Bottleneck from "bottleneck";

export async function readme(message) {
  const limiter = new Bottleneck({ maxConcurrent: 1, minTime: 30 });
  const notify = limiter.wrap(async (customer) => {
    const response = await fetch(message.effects, { method: "POST", body: customer });
    return [customer, await response.text()];
  });
  const start = Date.now();
  const answers = await Promise.all(["ana", "ben", "cleo"].map((customer) => notify(customer)));
  return { answers, wasThrottled: Date.now() - start >= 50 };
}
