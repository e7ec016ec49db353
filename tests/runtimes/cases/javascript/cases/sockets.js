// Connections through node:net, to a server that echoes.
import net from "node:net";

/** Returns the socket's events, and how many bytes it has received. */
function record(use) {
  const socket = net.connect(process.env.ECHO_PORT, "127.0.0.1");
  const seen = [socket.readyState];
  let length = 0;
  socket.on("data", (bytes) => (length += bytes.length));
  for (const name of ["connect", "ready", "timeout", "end", "error"]) socket.on(name, () => seen.push(name));
  use(socket);
  return new Promise((resolve) =>
    socket.on("close", (hadError) => resolve([seen, hadError, length, socket.readyState])),
  );
}

export async function closesBeforeConnecting() {
  return {
    ended: await record((socket) => socket.end()),
    endedWithText: await record((socket) => socket.end("Köln")),
    destroyed: await record((socket) => socket.destroy()),
  };
}

export function resumesAfterPause() {
  return record((socket) => {
    socket.pause().end(Buffer.alloc(300_000));
    setTimeout(() => socket.resume(), 50);
  });
}

export function timesOutWhenIdle() {
  return record((socket) => socket.on("ready", () => socket.setTimeout(5, () => socket.destroy(new Error("slow")))));
}

export function writesMoreThanBuffersHold() {
  const bytes = Buffer.alloc(10_000);
  return record((socket) => {
    socket.on("ready", () => socket.write("Köln"));
    socket.once("data", () => {
      for (let count = 0; count < 500; count++) socket.write(bytes);
      socket.end();
    });
  });
}
