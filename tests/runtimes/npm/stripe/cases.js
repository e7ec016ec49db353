import Stripe from "stripe";

export async function readme() {
  const { hostname, port } = new URL(process.env.SERVER_URL);
  const stripe = new Stripe("test-key", { host: hostname, port, protocol: "http" });
  const customer = await stripe.customers.create({ email: "ana@example.com", metadata: { plan: "team" } });
  return [customer.id, customer.data];
}
