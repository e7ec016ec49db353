// Amounts, prices and other numbers.

export function formatsDollars() {
  const format = new Intl.NumberFormat("en-US", { style: "currency", currency: "USD" });
  return [1234.5, -0.99, 0].map((amount) => format.format(amount));
}

export const formatsEurosInGerman = () => (1234.5).toLocaleString("de-DE", { style: "currency", currency: "EUR" });

export function findsDecimalsOfCurrency() {
  return ["JPY", "USD", "KWD"].map((currency) => {
    const format = new Intl.NumberFormat("en-US", { style: "currency", currency });
    return format.resolvedOptions().maximumFractionDigits;
  });
}

export const groupsThousands = () => [1234567.0005, -0.5, 1000].map((number) => number.toLocaleString("en-US"));

export function showsTwoDecimals() {
  const options = { minimumFractionDigits: 2, maximumFractionDigits: 2 };
  return [1234.5, 0.005, 1.005, 19.999].map((amount) => amount.toLocaleString("en-US", options));
}

export function formatsPercentage() {
  return new Intl.NumberFormat("en-US", { style: "percent", maximumFractionDigits: 1 }).format(0.0775);
}

export const abbreviatesRevenue = () => new Intl.NumberFormat("en-US", { notation: "compact" }).format(2_540_000);

export function roundsToCents() {
  return [1.005, 2.5, 8.345, -1.255, 0.125, -0.001].map((amount) => [
    amount.toFixed(2),
    Math.round(amount * 100) / 100,
  ]);
}

export function totalsInvoice() {
  const lines = [
    { price: 19.99, quantity: 3 },
    { price: 0.1, quantity: 7 },
    { price: 4.35, quantity: 100 },
  ];
  const net = lines.reduce((sum, line) => sum + line.price * line.quantity, 0);
  return { net, tax: net * 0.19, gross: (net * 1.19).toFixed(2) };
}

export function splitsLargeAmountExactly() {
  const cents = BigInt("900719925474099312");
  const shares = [50n, 30n, 20n].map((percent) => (cents * percent) / 100n);
  return { shares, remainder: cents - shares.reduce((sum, share) => sum + share) };
}

export function calculatesMonthlyPayment() {
  const monthlyRate = 0.049 / 12;
  return ((250_000 * monthlyRate) / (1 - Math.pow(1 + monthlyRate, -360))).toFixed(2);
}

export function parsesAmounts() {
  return ["12.50", " 7 ", "1,234.50", "1e3", "", "12.5 EUR"].map((input) => [Number(input), parseFloat(input)]);
}

export function totalsPaymentsByCurrency() {
  const payments = [
    { currency: "EUR", cents: 1250 },
    { currency: "USD", cents: 400 },
    { currency: "EUR", cents: 99 },
  ];
  const groups = Object.entries(Object.groupBy(payments, (payment) => payment.currency));
  return groups.map(([currency, group]) => [currency, group.reduce((sum, payment) => sum + payment.cents, 0)]);
}

export const namesCurrencyAndUnit = () => [
  (12.5).toLocaleString("en-GB", { style: "currency", currency: "GBP", currencyDisplay: "name" }),
  (12.5).toLocaleString("en-GB", { style: "unit", unit: "kilogram", unitDisplay: "long" }),
];
