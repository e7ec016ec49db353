// Checks what ../../build/sharing.js does to the snapshot, the memory from which every instance starts. The build loads
// the package keeps-objects, so its objects are "old": they are in the snapshot.
import assert from "node:assert/strict";

import library from "keeps-objects";

function createCycle(content) {
  const cycle = { content };
  cycle.itself = cycle;
  return cycle;
}

/** Creates garbage until the collector runs, and returns by how many bytes the heap has grown until then. */
function growUntilCollection() {
  const start = process.memoryUsage().rss;
  const garbage = new WeakRef(createCycle());
  let growth = 0;
  while (garbage.deref()) {
    growth = process.memoryUsage().rss - start;
    createCycle(new Uint8Array(50_000));
  }
  return growth;
}

export function checkSharing() {
  const { objects } = library;
  assert.ok(__cqjs.getMemoryUsage().objCount < objects.length, "the collector visits the snapshot");

  // If the collector counted the snapshot, it would wait until the whole heap had grown by half, which is several
  // megabytes.
  growUntilCollection();
  assert.ok(growUntilCollection() < 1_000_000, "the collector counts the snapshot");

  // A new cycle lives exactly as long as an old object refers to it.
  const young = new WeakRef((objects[0].cycle = createCycle("kept")));
  growUntilCollection();
  assert.equal(young.deref().itself.content, "kept");
  objects[0].cycle = undefined;
  growUntilCollection();
  assert.equal(young.deref(), undefined);

  // An old object stays intact if only garbage refers to it, and an old string can be freed.
  const old = new WeakRef(createCycle(objects.pop()).content);
  library.text = undefined;
  assert.ok(growUntilCollection() < 1_000_000);
  assert.deepEqual(old.deref(), { index: objects.length });
}
