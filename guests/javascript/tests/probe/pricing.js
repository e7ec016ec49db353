import { secret, setting } from "pumphouse";

export async function price(quantity) {
  const headers = { authorization: `Bearer ${secret("pricing")}` };
  const signal = AbortSignal.timeout(5000);
  const response = await fetch(`${setting("pricing_url")}?quantity=${quantity}`, { headers, signal });
  console.log("the pricing service answered");
  if (!response.ok) throw new Error(`the service answered with status ${response.status}`);
  return (await response.json()).cents;
}
