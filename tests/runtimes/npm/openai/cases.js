import OpenAI from "openai";

export async function readme() {
  const client = new OpenAI({ apiKey: "test-key", baseURL: `${process.env.SERVER_URL}/api` });
  const completion = await client.chat.completions.create({
    model: "test-model",
    messages: [{ role: "user", content: "Classify this ticket: my parcel is late." }],
  });
  return [completion.id, completion.data];
}
