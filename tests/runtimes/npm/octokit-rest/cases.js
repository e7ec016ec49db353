import { Octokit } from "@octokit/rest";

export async function readme() {
  const octokit = new Octokit({ auth: "test-token", baseUrl: `${process.env.SERVER_URL}/api` });
  const issue = { owner: "acme", repo: "shop", title: "Order 7 failed", labels: ["billing"] };
  const response = await octokit.rest.issues.create(issue);
  return [response.status, response.data.data];
}
