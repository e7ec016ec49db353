// Cases with a socket that outlives its message. They throw only if a check fails, because an error ends the instance.
import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";

import { Unacceptable, ack, defer, reject } from "pumphouse";

let socket;
let connectCount = 0;
let received = "";

const sleep = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

const failLater = () => Promise.reject(new Unacceptable("left behind"));

/** Like a client's command. */
const send = (text) =>
  new Promise((resolve) => socket.on("data", () => received.endsWith(text) && resolve()).write(text));

function connect() {
  connectCount++;
  socket = net.connect(process.env.ECHO_PORT, "127.0.0.1").on("data", (bytes) => (received += bytes));
  socket.on("error", (error) => (received += `(${error.code})`));
}

export const socketCases = {
  /** Doesn't await the reply. */
  "socket-write"(message) {
    if (!socket || socket.destroyed) connect();
    socket.write(message.text());
    return ack();
  },
  async "socket-command"(message) {
    await sleep(2);
    send(message.text());
    return ack();
  },
  async "socket-time-out"(message) {
    await Promise.race([send(message.text()).then(String), sleep(10)]);
    return ack();
  },
  /** Like `sendMail` with a callback. */
  "socket-dialogue"(message) {
    const mail = net.connect(process.env.GREETING_PORT, "127.0.0.1").on("data", (bytes) => (received += bytes));
    mail.once("data", () => mail.write(message.text()));
    return ack();
  },
  async "socket-nats"(message) {
    const nats = net.connect(process.env.NATS_PORT, "127.0.0.1");
    await once(nats, "data");
    nats.on("data", (bytes) => (received += bytes)).write(message.text());
    return ack();
  },
  /** Like a client with a promise for its queued command. */
  "socket-queue"() {
    const reconnected = once(socket, "close")
      .then(() => sleep(2500))
      .then(connect);
    reconnected.then(() => send("queued"));
    socket.write("quit");
    return ack();
  },
  "socket-queue-and-reject"() {
    setImmediate(() => socket.write("lost"));
    throw new Unacceptable("invalid");
  },
  "socket-expect"(message) {
    assert.equal(`${connectCount} ${received}`, message.text());
    return ack();
  },
  "socket-defer": () => defer(),
  "socket-reject": () => reject(),
  "socket-write-and-reject"() {
    queueMicrotask(() => socket.write("lost"));
    throw new Unacceptable("invalid");
  },
  /** Like a client that has queued a command. The message has its delay. */
  "socket-reconnect"(message) {
    const reconnect = () => {
      connect();
      socket.on("connect", () => socket.write("queued"));
    };
    socket.on("close", () => setTimeout(reconnect, Number(message.text()))).write("quit");
    return ack();
  },
  /** Like a client that gives up reconnecting, and has no listener for that. */
  async "socket-leave-error"() {
    socket.on("close", () => setTimeout(failLater, 2).unref()).write("quit");
    await once(socket, "close");
    const end = performance.now() + 5;
    while (performance.now() < end);
    return ack();
  },
  async "socket-denied"() {
    const [error] = await once(net.connect(6379, "redis.internal"), "error");
    assert.equal(error.code, "EACCES");
    assert.match(error.message, /redis\.internal/);
    return ack();
  },
};
