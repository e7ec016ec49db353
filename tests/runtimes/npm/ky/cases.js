import ky from "ky";

export async function readme() {
  const api = ky.create({ headers: { authorization: "Bearer test-token" } });
  return api.post(`${process.env.SERVER_URL}/echo`, { json: { order: 7, status: "paid" } }).json();
}
