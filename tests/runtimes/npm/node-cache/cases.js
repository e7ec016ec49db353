import NodeCache from "node-cache";

export async function readme() {
  const rates = new NodeCache({ stdTTL: 60 });
  rates.set("USD", { rate: 1.08 });
  rates.set("GBP", { rate: 0.85 }, 0.01);
  await new Promise((resolve) => setTimeout(resolve, 30));
  const result = [rates.get("USD"), rates.get("GBP"), rates.getStats()];
  rates.close();
  return result;
}
