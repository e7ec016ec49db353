// Runs a sequence of steps with pg. ../../README.md describes the input.
import pg from "pg";

let clients = [];

async function take({ connection, text }) {
  const result = await clients[connection].query({ text, rowMode: "array" });
  return result.rows?.[0]?.[0] ?? "";
}

export async function run({ input: { urls, steps } }) {
  // The clients stay open until the next sequence, so that a sequence can leave a transaction unfinished.
  await Promise.all(clients.map((client) => client.end()));
  clients = urls.map((connectionString) => new pg.Client({ connectionString }));
  for (const client of clients) await client.connect();

  const outcomes = [];
  for (const step of steps) outcomes.push(await take(step).catch((error) => `error ${error.code}`));
  return outcomes.join("|");
}
