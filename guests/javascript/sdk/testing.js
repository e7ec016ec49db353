// Calls a component from a test in Node.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";

/**
 * Runs `pumphouse invoke` with a message such as `{ body: "hello" }`, and with further options of that command.
 *
 * Returns the answer, with its `outcome`. A deferral may have `after_ms`, and a rejection has `reason` and
 * `description`. The answer has `hold_ms` if the handler called `hold`. Throws if the handler fails.
 *
 * `published` lists the messages that the handler would publish, each with `destination`, `body` and `headers`. Nothing
 * is sent. A handler with SQL needs the options `["--database", URL]`, and its changes are rolled back.
 */
export async function invoke(component, message, options = []) {
  const child = spawn("pumphouse", ["invoke", component, "-", "--json", ...options], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  await once(child, "spawn").catch((cause) => {
    throw new Error("can't run `pumphouse`: add its folder to PATH", { cause });
  });
  child.stdin.on("error", () => {}).end(JSON.stringify(message)); // if it stops reading, it prints why
  const [printed, [status]] = await Promise.all([text(child.stdout), once(child, "close")]);
  if (printed === "") throw new Error("`pumphouse invoke` failed: its error is printed above");
  const answer = JSON.parse(printed);
  if (answer.outcome && status !== 0) throw new Error("the handler has answered, but failed later, as printed above");
  if (answer.outcome) return answer;
  throw new Error([`the handler failed: ${answer.detail ?? printed}`, ...(answer.backtrace ?? [])].join("\n"));
}
