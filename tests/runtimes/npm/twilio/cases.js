import twilio from "twilio";

export async function readme() {
  const client = twilio("AC123", "test-token");
  client.api.baseUrl = `${process.env.SERVER_URL}/api`;
  const sms = await client.messages.create({ from: "+12025550100", to: "+12025550142", body: "Order 7 has shipped" });
  // The server answers with the request's body.
  return sms.body;
}
