// Lets the benchmark control the scripts in this folder, with commands on their standard input.
import { createInterface } from "node:readline";

// Milliseconds on a clock that all processes share.
export const sharedClock = () => Number(process.hrtime.bigint()) / 1e6;

// Wraps `action` as a command. The command's argument is the list of arguments for `action`, and its answer is the time
// at which `action` started.
export const timed = (action) => async (list) => {
  const started = sharedClock();
  await action(...list);
  return started;
};

// Answers each line of standard input, `["command", argument]`, with a line of JSON. Exits when the input ends.
export async function serve(commands) {
  for await (const line of createInterface({ input: process.stdin })) {
    const [name, argument] = JSON.parse(line);
    console.log(JSON.stringify((await commands[name](argument)) ?? null));
  }
  process.exit(0);
}
