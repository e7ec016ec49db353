// The package waits for a callback, unless the function says that it is async.
import async from "async";

export async function visitsEachItem() {
  const visited = [];
  async.eachSeries(["a", "b", "c"], async (item) => {
    visited.push(await Promise.resolve(item));
  });

  // The series needs only microtasks, so it ends before any timer. Awaiting it would hang if it stops early.
  await new Promise((resolve) => setTimeout(resolve, 10));
  return visited;
}
