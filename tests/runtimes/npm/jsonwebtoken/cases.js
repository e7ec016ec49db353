import jwt from "jsonwebtoken";

export function readme() {
  const issuedAt = 1_700_000_000;
  const token = jwt.sign({ sub: "customer-7", iat: issuedAt }, "test-secret", { expiresIn: "1h" });
  const claims = jwt.verify(token, "test-secret", { clockTimestamp: issuedAt + 60 });
  try {
    return jwt.verify(token, "wrong-secret");
  } catch (error) {
    if (error.message !== "invalid signature") throw error;
    return [token, claims, error.name];
  }
}
