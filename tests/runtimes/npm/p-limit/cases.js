import pLimit from "p-limit";

export async function readme(message) {
  const limit = pLimit(2);
  let maxActive = 0;
  async function notify(customer) {
    maxActive = Math.max(maxActive, limit.activeCount);
    const response = await fetch(message.effects, { method: "POST", body: customer });
    return response.text();
  }
  const answers = await Promise.all(["ana", "ben", "cleo", "dev"].map((customer) => limit(notify, customer)));
  return [answers, maxActive];
}
