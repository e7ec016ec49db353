// Runs the cases in Pumphouse.
import { ack, publish } from "pumphouse";

import { runCase } from "./run-case.js";

export async function handle(message) {
  const request = message.json();
  publish("results", { ...request, result: await runCase(request) });
  return ack();
}
