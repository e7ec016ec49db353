// Work that goes on after the answer. The message's body names an action.
import net from "node:net";

import { ack } from "pumphouse";

const post = (path, body) => fetch(process.env.NOTES_URL + path, { method: "POST", body });
const note = (text) => post("/note", text);
const hang = () => post("/never", "").catch(() => {});

const poll = () => fetch(`${process.env.NOTES_URL}/poll`).then(() => note("polled"), poll);

function readSlowReply(parts) {
  return new Promise((resolve) => {
    const socket = net.connect(Number(process.env.SLOW_PORT), "127.0.0.1", () => socket.write(parts));
    let reply = "";
    socket.on("data", (part) => (reply += part).endsWith("\n") && resolve(reply));
  });
}

const actions = {
  request: () => Promise.resolve("request").then(note),
  timer: () => setTimeout(note, 100, "timer"),
  "distant-timer": () => setTimeout(note, 600_000, "distant"),
  // The delay is usual for analytics clients, and longer than a last call waits.
  "flush-timer": () => setTimeout(note, 10_000, "flushed"),
  heartbeat: () => setInterval(() => {}, 500),
  "exit-hook": () => process.on("SIGTERM", () => note("exit").then(() => process.exit(0))),
  "fail-later": () => setTimeout(() => Promise.reject(new Error("too late")), 100),
  "worker-loop": async () => {
    let isRunning = true;
    process.on("SIGTERM", () => (isRunning = false));
    while (isRunning) await new Promise((resolve) => setTimeout(resolve, 200));
    await note("flushed");
  },
  "busy-interval": () => {
    const send = () => post("/slow", "");
    send();
    setInterval(send, 100);
  },
  hang,
  "hang-later": () => setTimeout(hang, 100),
  "poll-later": () => setTimeout(poll, 100),
  command: () => readSlowReply("2").then(note),
  "command-later": () => setTimeout(() => readSlowReply("1").then(note), 100),
};

export function startBackgroundWork(message) {
  actions[message.text()]();
  return ack();
}
