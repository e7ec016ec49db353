// Changes the finished snapshot, so that instances can share its memory. The snapshot is the memory of the JavaScript
// engine, QuickJS, after the build has loaded our runtime and the libraries. Every instance starts from it.
//
// Instances share each page of the snapshot until they write to it. QuickJS would write to most pages:
//
// - Its garbage collector writes to every object on its list. So we take the snapshot's objects off that list.
// - New objects would fill the holes that freed objects have left in the snapshot. So we mark the holes as used, both
//   in the engine's arenas and in the C library's heap, from which the arenas are allocated.
//
// The collector also runs only after the heap has grown by half. With a snapshot of 20 MiB, each instance would first
// pile up 10 MiB of garbage. So we make it count only the part of the heap that the instance has added.
//
// The engine has no functions for this, so we edit its memory and its code. The names are those of quickjs.c in
// quickjs-ng 0.16.2, which componentize-qjs 0.5.0 contains. Compare them with that file when you update the package.
import { BuildError } from "./errors.js";
import { editCode, editMemory, signed } from "./wasm.js";

// Offsets of fields, in bytes. All lists are rings of `list_head`, which has two pointers.
const [PREVIOUS, NEXT] = [0, 4];
const RUNTIME = { mallocSize: 24, freeArenaLists: 288, contextList: 588, gcObjectList: 596, gcThreshold: 624 };
const CONTEXT = { runtime: 8, link: 12 };
const ARENA = { sizeIndex: 16, usedBlocks: 18, blocks: 20, firstFreeBlock: 22 };
/** This header comes before an object's address. */
const BLOCK = { typeAndMark: -5, referenceCount: -4 };

/** The state of dlmalloc, which is the C library's allocator. Its names are those of dlmalloc.c 2.8.6. */
const HEAP = {
  smallMap: 0,
  treeMap: 4,
  victimSize: 8,
  topSize: 12,
  leastAddress: 16,
  victim: 20,
  top: 24,
  treeBins: 304,
};
/** A chunk is a block of that heap. The lowest two bits of its `head` are flags, and the rest is its size. */
const CHUNK = { head: 4 };
const [PREVIOUS_IN_USE, IN_USE, TREE_BIN_COUNT] = [1, 2, 32];

const [LIST_HEAD_SIZE, ARENA_SIZE_COUNT, GC_TYPE_COUNT, NO_BLOCK] = [8, 31, 6, 0xffff];

/** The heap may always grow by this much between two collections. A new engine starts with the same value. */
const MIN_GROWTH = 256 * 1024;

/** Returns the changed component. */
export function share(component) {
  const sizes = [];
  const withMemory = editMemory(component, (memory) => {
    const runtime = findRuntime(memory);
    freezeObjects(memory, runtime);
    fillArenas(memory, runtime);
    fillHeap(memory);

    const size = memory.readUInt32LE(runtime + RUNTIME.mallocSize);
    memory.writeUInt32LE(size + MIN_GROWTH, runtime + RUNTIME.gcThreshold);
    sizes.push(size);
  });
  expect(sizes.length === 1);
  return replaceThreshold(withMemory, sizes[0]);
}

function expect(condition) {
  if (!condition)
    throw new BuildError("this machine's build of componentize-qjs isn't the expected one; please report that");
}

/**
 * Finds the address of the `JSRuntime`. We recognize it by its list of contexts, whose only entry points back to it.
 */
function findRuntime(memory) {
  const read = (address) => (address >= 0 && address + 4 <= memory.length ? memory.readUInt32LE(address) : undefined);
  const found = [];
  for (let runtime = 0; runtime < memory.length; runtime += 8) {
    const list = runtime + RUNTIME.contextList;
    const link = read(list + NEXT);
    if (read(link + NEXT) === list && read(link - CONTEXT.link + CONTEXT.runtime) === runtime) found.push(runtime);
  }
  expect(found.length === 1);
  return found[0];
}

/**
 * Takes the snapshot's objects off the garbage collector's list.
 *
 * New objects stay safe. The collector treats a reference from an unlisted object like one from the stack, so it keeps
 * every new object that an old one refers to.
 *
 * But if all references to an old object came from listed objects, the collector would assume that the old object is on
 * its list too. To prevent that, each old object gets an extra reference, which nothing ever releases. The object can
 * still change, but is never freed.
 */
function freezeObjects(memory, runtime) {
  for (const object of takeAll(memory, runtime + RUNTIME.gcObjectList)) {
    const count = memory.readInt32LE(object + BLOCK.referenceCount);
    expect(count > 0 && memory[object + BLOCK.typeAndMark] < GC_TYPE_COUNT);
    memory.writeInt32LE(count + 1, object + BLOCK.referenceCount);
  }
}

/**
 * Marks all arenas as full. An arena has small blocks of one size. For each size, the engine lists the arenas that
 * still have free blocks.
 */
function fillArenas(memory, runtime) {
  for (let index = 0; index < ARENA_SIZE_COUNT; index++) {
    for (const arena of takeAll(memory, runtime + RUNTIME.freeArenaLists + index * LIST_HEAD_SIZE)) {
      const blocks = memory.readUInt16LE(arena + ARENA.blocks);
      expect(memory[arena + ARENA.sizeIndex] === index && memory.readUInt16LE(arena + ARENA.usedBlocks) < blocks);
      memory.writeUInt16LE(blocks, arena + ARENA.usedBlocks);
      memory.writeUInt16LE(NO_BLOCK, arena + ARENA.firstFreeBlock);
    }
  }
}

/** Marks each free chunk as used, and empties their lists. New chunks then lie together, at the heap's top. */
function fillHeap(memory) {
  const { heap, chunks } = findHeap(memory);
  for (const chunk of chunks) {
    const head = memory.readUInt32LE(chunk + CHUNK.head);
    memory.writeUInt32LE((head | IN_USE | PREVIOUS_IN_USE) >>> 0, chunk + CHUNK.head);
  }

  for (const field of [HEAP.smallMap, HEAP.treeMap, HEAP.victimSize, HEAP.victim])
    memory.writeUInt32LE(0, heap + field);
  memory.fill(0, heap + HEAP.treeBins, heap + HEAP.treeBins + 4 * TREE_BIN_COUNT);
}

/** A chunk's content is aligned to 16 bytes, and follows a header of 8. */
const firstChunk = (address) => Math.ceil((address + 8) / 16) * 16 - 8;

/**
 * Returns `heap`, the address of the allocator's state, and `chunks`, the addresses of all chunks below the top one.
 *
 * We recognize the state because its `top` points to a chunk of `topSize` bytes. Other data can look like that by
 * chance, so we also check that walking the chunks from `leastAddress` ends exactly at `top`.
 */
function findHeap(memory) {
  const read = (address) => (address + 4 <= memory.length ? memory.readUInt32LE(address) : undefined);
  for (let heap = 0; heap < memory.length; heap += 4) {
    const [top, leastAddress] = [read(heap + HEAP.top), read(heap + HEAP.leastAddress)];
    const isAbove = top > leastAddress && leastAddress > heap;
    if (isAbove && read(top + CHUNK.head) === read(heap + HEAP.topSize) + PREVIOUS_IN_USE && top % 16 === 8) {
      const chunks = listChunks(memory, firstChunk(leastAddress), top);
      if (chunks) return { heap, chunks };
    }
  }
  expect(false);
}

/** Returns the addresses of the chunks from `first` up to `top`, or undefined if their sizes don't lead there. */
function listChunks(memory, first, top) {
  const chunks = [];
  let chunk = first;
  while (chunk < top) {
    const size = memory.readUInt32LE(chunk + CHUNK.head) & ~7;
    if (size <= 0) return undefined;
    chunks.push(chunk);
    chunk += size;
  }
  return chunk === top ? chunks : undefined;
}

/**
 * Empties a linked list, and returns its items. We link each item to itself, so that it does no harm if the engine
 * unlinks the item again.
 */
function takeAll(memory, list) {
  const items = [];
  let item = list;
  do {
    const next = memory.readUInt32LE(item + NEXT);
    expect(next + LIST_HEAD_SIZE <= memory.length && memory.readUInt32LE(next + PREVIOUS) === item);
    items.push((item = next));
  } while (item !== list);

  for (const link of items) {
    memory.writeUInt32LE(link, link + PREVIOUS);
    memory.writeUInt32LE(link, link + NEXT);
  }
  return items.slice(0, -1);
}

/**
 * After a collection, `js_trigger_gc` sets the threshold to `size + size / 2`. We replace the second term with
 * `max((size - snapshotSize) / 2, MIN_GROWTH)`.
 *
 * We can't just subtract the snapshot's size from `malloc_size`, the engine's count of allocated bytes. An instance may
 * free the snapshot's strings and arrays, which could make the count negative, and the engine would then abort.
 */
function replaceThreshold(component, snapshotSize) {
  const constant = (value) => [0x41, ...signed(value)];
  const [ADD, SUBTRACT, SHIFT_RIGHT, IS_GREATER, SELECT] = [0x6a, 0x6b, 0x76, 0x4b, 0x1b];
  const [LOAD, STORE, LOCAL_GET, LOCAL_TEE] = [[0x28, 2], [0x36, 2], 0x20, 0x22];
  const SIZE = 4; // the number of a local variable

  const loadSize = [LOAD, signed(RUNTIME.mallocSize), LOCAL_TEE, SIZE];
  const addAndStore = [LOCAL_GET, SIZE, ADD, STORE, signed(RUNTIME.gcThreshold)];
  const half = [constant(1), SHIFT_RIGHT];
  const growth = [
    [constant(snapshotSize), SUBTRACT, half],
    constant(MIN_GROWTH),
    [LOCAL_GET, SIZE, constant(snapshotSize + 2 * MIN_GROWTH), IS_GREATER],
    SELECT,
  ];
  const assemble = (term) => Buffer.from([loadSize, term, addAndStore].flat(Infinity));
  const [original, replacement] = [assemble(half), assemble(growth)];

  let count = 0;
  const changed = editCode(component, (code) => {
    const at = code.indexOf(original);
    if (at < 0) return code;
    count++;
    return Buffer.concat([code.subarray(0, at), replacement, code.subarray(at + original.length)]);
  });
  expect(count === 1);
  return changed;
}
