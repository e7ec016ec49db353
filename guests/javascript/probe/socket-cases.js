// Cases with a socket that outlives its message. They throw only if a check fails, because an error ends the instance.
import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";

import { Unacceptable, ack, defer, publish, reject } from "pumphouse";

let socket, leftover;
let connectCount = 0;
let received = "";

function connect() {
  connectCount++;
  socket = net.connect(process.env.ECHO_PORT, "127.0.0.1").on("data", (bytes) => (received += bytes));
}

export const socketCases = {
  /** Doesn't await the reply. */
  "socket-write"(message) {
    if (!socket || socket.destroyed) connect();
    socket.write(message.text());
    return ack();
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
  "socket-leave-error"() {
    setTimeout(() => Promise.reject(new Unacceptable("left behind")), 2);
    const end = performance.now() + 5;
    while (performance.now() < end);
    return ack();
  },
  "socket-leave-work"() {
    leftover = new Promise((resolve) => setTimeout(resolve, 100)).then(() => publish("orders", "late")).catch(String);
    return reject();
  },
  async "socket-await-work"() {
    assert.match(await leftover, /after its message has ended/);
    return ack();
  },
  async "socket-denied"() {
    const [error] = await once(net.connect(6379, "redis.internal"), "error");
    assert.equal(error.code, "EACCES");
    assert.match(error.message, /redis\.internal/);
    return ack();
  },
};
