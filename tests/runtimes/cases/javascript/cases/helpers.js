// Functions that several topics use. They aren't cases.

export const sleep = (milliseconds, value) => new Promise((resolve) => setTimeout(resolve, milliseconds, value));

export const post = async (url, body) => (await fetch(url, { method: "POST", body })).text();

/** Runs an action, and describes its error. A missing feature is never the error that a case expects. */
function attempt(action, describe) {
  return new Promise((resolve) => resolve(action())).catch((error) => {
    if (/not a function|isn't supported/.test(error.message)) throw error;
    return describe(error);
  });
}

/** Runs an action that should fail, and returns its error's name. If it succeeds, returns its result. */
export const errorNameOf = (action) => attempt(action, (error) => error.name);

/** Like `errorNameOf`, but prefers Node's code, such as `ENOENT`. */
export const errorCodeOf = (action) =>
  attempt(action, (error) => (typeof error.code === "string" ? error.code : error.name));

export async function collect(items) {
  const all = [];
  for await (const item of items) all.push(item);
  return all;
}
