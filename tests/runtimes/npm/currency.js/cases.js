import currency from "currency.js";

export function readme() {
  const total = currency("$1,234.56").add(0.1).multiply(1.19);
  const installments = total.distribute(3).map((part) => part.format());
  return [total.intValue, installments, total.format({ symbol: "€", separator: ".", decimal: "," })];
}
