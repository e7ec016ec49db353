import superagent from "superagent";

export async function readme() {
  const response = await superagent
    .post(`${process.env.SERVER_URL}/api/orders`)
    .query({ notify: true })
    .set("authorization", "Bearer test-token")
    .send({ sku: "A-1", quantity: 2 });
  return [response.status, response.body];
}
