// Runs the cases in Node. Each line of the input is a message. With `--list`, it only prints the cases' names.
import { createInterface } from "node:readline";

import { cases, runCase } from "./run-case.js";

const answer = (value) => process.stdout.write(`\nanswer: ${JSON.stringify(value)}\n`);

if (process.argv.includes("--list")) {
  answer([...cases.keys()]);
} else {
  for await (const line of createInterface({ input: process.stdin })) answer(await runCase(JSON.parse(line)));
}

// Flush the output, and then exit without waiting for work that a case has left running.
process.stdout.write("", () => process.exit());
