import { createInterface } from "node:readline";

// Answers each line of standard input, `["command", argument]`, with a line of JSON. Exits when the input ends.
export async function serve(commands) {
  for await (const line of createInterface({ input: process.stdin })) {
    const [name, argument] = JSON.parse(line);
    console.log(JSON.stringify((await commands[name](argument)) ?? null));
  }
  process.exit(0);
}
