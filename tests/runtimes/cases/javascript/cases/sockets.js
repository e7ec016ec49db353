// Uses node:net with a server that echoes, and returns what happened. A test compares the component's result with Node's.
import { createPrivateKey, publicEncrypt } from "node:crypto";
import net from "node:net";

import keys from "./keys.json" with { type: "json" };

const key = createPrivateKey({ key: Buffer.from(keys.rsa.der, "base64"), format: "der", type: "pkcs1" });

/** Returns the socket's events, and how many bytes it has received. */
function record(use) {
  const socket = net.connect(process.env.ECHO_PORT, "127.0.0.1");
  const seen = [socket.readyState];
  let length = 0;
  socket.on("data", (bytes) => (length += bytes.length));
  for (const name of ["connect", "ready", "timeout", "end", "error"]) socket.on(name, () => seen.push(name));
  use(socket);
  return new Promise((resolve) => socket.on("close", (hadError) => resolve([seen, hadError, length, socket.readyState])));
}

function writeUntilFull(socket) {
  const bytes = Buffer.alloc(10_000);
  for (let count = 0; count < 500; count++) socket.write(bytes);
  socket.end();
}

export async function useSockets() {
  const login = await fetch(`${process.env.SERVER_URL}/decrypt`, { method: "POST", body: publicEncrypt(key, Buffer.from("password")) });
  return JSON.stringify([
    await login.text(),
    await record((socket) => socket.end()),
    await record((socket) => socket.end("Köln")),
    await record((socket) => (socket.pause().end(Buffer.alloc(300_000)), setTimeout(() => socket.resume(), 50))),
    await record((socket) => socket.on("ready", () => socket.setTimeout(5, () => socket.destroy(new Error("slow"))))),
    await record((socket) => socket.destroy()),
    await record((socket) => socket.on("ready", () => socket.write("Köln")).once("data", () => writeUntilFull(socket))),
  ]);
}
