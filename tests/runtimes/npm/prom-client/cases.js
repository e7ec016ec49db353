import client from "prom-client";

export async function readme() {
  const orders = new client.Counter({ name: "orders_total", help: "Orders by status.", labelNames: ["status"] });
  const totals = new client.Histogram({ name: "order_euros", help: "Order totals.", buckets: [10, 100] });
  for (const total of [4.5, 16.5, 250]) {
    orders.inc({ status: "paid" });
    totals.observe(total);
  }
  return client.register.metrics();
}
