// Test cases with a socket that stays open from one message to the next. They avoid throwing ordinary errors unless a
// check fails, because the host would then replace the instance, and its socket.
import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";

import { Unacceptable, ack, defer, reject } from "pumphouse";

let socket;
let connectCount = 0;
let received = "";

const sleep = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

const failLater = () => Promise.reject(new Unacceptable("left behind"));

/** Imitates a client library's command: writes the text, and returns a promise that waits for its echo. */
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
  /** Imitates a mail client that uses callbacks: it waits for the server's greeting, and has no promise. */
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
  /** Imitates a client that loses its connection, and has a promise for a command that waits until it reconnects. */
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
  /**
   * Imitates a client that loses its connection, and sends a queued command after reconnecting. The message's body is
   * the delay before it reconnects.
   */
  "socket-reconnect"(message) {
    const reconnect = () => {
      connect();
      socket.on("connect", () => socket.write("queued"));
    };
    socket.on("close", () => setTimeout(reconnect, Number(message.text()))).write("quit");
    return ack();
  },
  /** Imitates a client that gives up reconnecting, with an error that nothing handles. */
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
