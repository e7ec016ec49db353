import sendgrid from "@sendgrid/mail";

export async function readme() {
  sendgrid.setApiKey("SG.test-key");
  sendgrid.client.setDefaultRequest("baseUrl", `${process.env.SERVER_URL}/api/`);
  const [response] = await sendgrid.send({
    from: "shop@example.com",
    to: "Ana <ana@example.com>",
    subject: "Order 7",
    html: "<p>It has shipped.</p>",
  });
  return [response.statusCode, response.body.data];
}
