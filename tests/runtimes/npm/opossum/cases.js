import CircuitBreaker from "opossum";

export async function readme() {
  async function quote(country) {
    if (country !== "DE") throw new Error("the carrier is down");
    return 4.9;
  }
  const breaker = new CircuitBreaker(quote, { errorThresholdPercentage: 50, resetTimeout: 60_000 });
  breaker.fallback((_country, error) => `flat rate, because: ${error.message}`);

  const quotes = [];
  for (const country of ["DE", "FR", "FR", "DE"]) quotes.push([await breaker.fire(country), breaker.opened]);
  breaker.shutdown();
  return quotes;
}
