// Cases with a socket that outlives its message. They throw if a check fails, because only an ack keeps the socket.
import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";

import { ack, defer, publish } from "pumphouse";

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
  "socket-interrupt": () => (socket.write("lost"), defer()),
  "socket-throw-on-close": () => (socket.on("close", () => assert.fail("closed")), defer()),
  "socket-leave-work"() {
    leftover = new Promise((resolve) => setTimeout(resolve, 100)).then(() => publish("orders", "late")).catch(String);
    return defer();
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
