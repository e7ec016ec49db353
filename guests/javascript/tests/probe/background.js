// Work that goes on after the answer. The message's body names an action.
import { ack } from "pumphouse";

const post = (path, body) => fetch(process.env.NOTES_URL + path, { method: "POST", body });
const note = (text) => post("/note", text);
const hang = () => post("/never", "").catch(() => {});

const actions = {
  request: () => Promise.resolve("request").then(note),
  timer: () => setTimeout(note, 100, "timer"),
  "distant-timer": () => setTimeout(note, 600_000, "distant"),
  heartbeat: () => setInterval(() => {}, 500),
  "exit-hook": () => process.on("SIGTERM", () => note("exit").then(() => process.exit(0))),
  "fail-later": () => setTimeout(() => Promise.reject(new Error("too late")), 100),
  hang,
  "hang-later": () => setTimeout(hang, 100),
};

export function startBackgroundWork(message) {
  actions[message.text()]();
  return ack();
}
