// Makes requests in every way that needs handles (references to objects in the host), for a test that finds leaks.
import fs from "node:fs";
import http from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

const at = (path) => process.env.SERVER_URL + path;
const post = (path, options) => fetch(at(path), { method: "POST", body: "a", ...options });
const upload = (path, options) => post(path, { body: ReadableStream.from(["a"]), ...options });
const put = (path, options) =>
  new Promise((resolve, reject) =>
    http
      .request(at(path), { method: "PUT", ...options }, resolve)
      .on("error", reject)
      .end("a"),
  );

const mustFail = (promise) =>
  promise.then(
    () => Promise.reject(new Error("the request didn't fail")),
    () => {},
  );

/** Opens files and leaves them open. An instance has a limited number of handles, so a leak then shows sooner. */
export function occupyHandles(count) {
  for (let opened = 0; opened < count; opened++) fs.openSync("/probe/handles.js");
}

/** Sends thirteen requests. */
export async function useHandles() {
  await (await post("/echo")).text();
  await (await post("/echo", { signal: AbortSignal.timeout(60_000) })).text();
  await text(await put("/echo"));
  await (await upload("/echo")).text();
  await sleep(1);

  await mustFail(post("/never", { signal: AbortSignal.timeout(1) }));
  await mustFail(upload("/never", { signal: AbortSignal.timeout(1) }));
  await mustFail(put("/never", { signal: AbortSignal.timeout(1) }));
  await mustFail(fetch(at("/broken")).then((response) => response.text()));
  await mustFail(fetch("http://not-granted.invalid"));

  // Nothing reads the bodies of these responses, but their handles must be freed too.
  await fetch(at("/echo"));
  await fetch(at("/unfinished"));
  await upload("/unfinished");
  await put("/unfinished");
}
