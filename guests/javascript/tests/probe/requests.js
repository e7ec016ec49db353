// Requests whose results can't be compared with Node's.
import http from "node:http";

const at = (path) => process.env.SERVER_URL + path;

/** Waits for "finish", but not for the response. */
export function sendOnly({ path, size, timeout = 20_000 }) {
  return new Promise((resolve, reject) => {
    const request = http.request(at(path), { method: "POST", signal: AbortSignal.timeout(timeout) });
    request.on("error", (error) => reject(new Error(`not sent: ${error.message}`)));
    request.end(Buffer.alloc(size), () => resolve(request.destroy()));
  });
}

/** Returns the sizes of the bodies that have arrived at `/notes`. */
export const readNotes = async () => (await fetch(at("/notes"))).text();

/**
 * Tries in several ways to send a forbidden or injected header. For each request, the result has its error code, or
 * else "injected" or "clean".
 */
export async function sendBadHeaders(size) {
  const body = "a".repeat(size);
  const file = Object.assign(new File([body], "a.txt"), { type: "a\nx-note:injected" });
  const form = new FormData();
  form.append("file", file);
  const names = ["a", "x-note:injected\na"];
  const changingName = { toString: () => names.shift() };

  const post = (options) =>
    fetch(at("/mirror"), { method: "POST", body, ...options }).then(
      (it) => it.headers.get("x-note") || "clean",
      (error) => (error.cause ?? error).code,
    );
  const requests = [
    { body: file },
    { body: form },
    { headers: [[changingName, "b"]] },
    { headers: { "proxy-authorization": "a" } },
  ];
  return (await Promise.all(requests.map(post))).join(" ");
}
