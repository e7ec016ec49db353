// Runs the test cases as a Pumphouse handler, and publishes each result. worker.js runs the same cases in Node, and the
// test compares the two.
import { ack, publish } from "pumphouse";

import { runCase } from "./run-case.js";

export async function handle(message) {
  const request = message.json();
  publish("results", { ...request, result: await runCase(request) });
  return ack();
}
