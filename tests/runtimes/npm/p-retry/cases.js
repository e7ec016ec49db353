import pRetry from "p-retry";

export async function readme(message) {
  const failures = [];
  async function charge(attempt) {
    const response = await fetch(message.effects, { method: "POST", body: `attempt ${attempt}` });
    if (attempt < 3) throw new Error("the bank is busy");
    return response.text();
  }
  const onFailedAttempt = ({ error, retriesLeft }) => void failures.push([error.message, retriesLeft]);
  return [await pRetry(charge, { retries: 4, minTimeout: 5, onFailedAttempt }), failures];
}
