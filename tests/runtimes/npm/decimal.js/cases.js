import Decimal from "decimal.js";

export function readme() {
  const net = new Decimal("19.99").times(3);
  const tax = net.times("0.19").toDecimalPlaces(2, Decimal.ROUND_HALF_EVEN);
  const savings = new Decimal("1.035").pow(10).times(1000);
  return [net, tax, net.plus(tax).toFixed(2), savings, new Decimal(0.1).plus(0.2)];
}
