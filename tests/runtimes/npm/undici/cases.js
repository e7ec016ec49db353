import { request } from "undici";

export async function readme() {
  const { statusCode, headers, body } = await request(`${process.env.SERVER_URL}/echo`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ order: 7, status: "paid" }),
  });
  return [statusCode, headers["set-cookie"], await body.json()];
}
