import { WebClient } from "@slack/web-api";

export async function readme() {
  const slack = new WebClient("test-token", { slackApiUrl: `${process.env.SERVER_URL}/api/` });
  const answer = await slack.chat.postMessage({ channel: "C123", text: "Order 7 has shipped" });
  return [answer.ok, answer.data];
}
