import { LRUCache } from "lru-cache";

export async function readme() {
  const loaded = [];
  async function fetchMethod(sku) {
    loaded.push(sku);
    return { sku, cents: 450 };
  }
  const products = new LRUCache({ max: 2, ttl: 60_000, fetchMethod });
  for (const sku of ["A-1", "B-2", "A-1", "C-3", "B-2"]) await products.fetch(sku);
  return [loaded, [...products.keys()], products.get("C-3")];
}
