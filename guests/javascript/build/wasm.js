// Edits the binary of a WebAssembly component, for sharing.js. A component contains modules. Both consist of a header
// and then sections, and each section has an id, a size and its content.

const HEADER_SIZE = 8;
const PAGE_SIZE = 64 * 1024;
/** Section ids. In a component, `MODULE` and `COMPONENT` contain a nested binary. `CODE` and `DATA` are in a module. */
const [MODULE, COMPONENT, CODE, DATA] = [1, 4, 10, 11];
/**
 * A data segment starts with `SEGMENT_START`, its address, and `END`. The two bytes of `SEGMENT_START` mean "memory 0"
 * and `i32.const`.
 */
const [SEGMENT_START, END] = [[0, 0x41], 0x0b];

/** Replaces the code of each function with the result of `edit`. */
export function editCode(component, edit) {
  return editModules(component, CODE, (reader) => {
    const functions = Array.from({ length: reader.number() }, () => sized(edit(reader.sized())));
    return Buffer.concat([Buffer.from(signed(functions.length)), ...functions]);
  });
}

/** Lets `edit` change the initial memory of each module that has data. */
export function editMemory(component, edit) {
  return editModules(component, DATA, (reader) => {
    const segments = Array.from({ length: reader.number() }, () => {
      reader.bytes(SEGMENT_START.length);
      const address = reader.number();
      reader.bytes(1);
      return { address, bytes: reader.sized() };
    });

    const start = Math.min(...segments.map(({ address }) => address));
    const end = Math.max(...segments.map(({ address, bytes }) => address + bytes.length));
    const memory = Buffer.alloc(Math.ceil(end / PAGE_SIZE) * PAGE_SIZE);
    for (const { address, bytes } of segments) bytes.copy(memory, address);
    edit(memory);

    // The original segments leave out runs of zeros, but `edit` may have written there. So we write one segment with
    // everything.
    return Buffer.concat([Buffer.from([1, ...SEGMENT_START, ...signed(start), END]), sized(memory.subarray(start))]);
  });
}

/** Replaces the content of the sections with this id, in all modules. */
function editModules(component, wantedId, edit) {
  const editModule = (id, content) => (id === wantedId ? edit(new Reader(content)) : content);
  return editSections(component, (id, content) => {
    if (id === COMPONENT) return editModules(content, wantedId, edit);
    return id === MODULE ? editSections(content, editModule) : content;
  });
}

function editSections(binary, edit) {
  const reader = new Reader(binary);
  const parts = [reader.bytes(HEADER_SIZE)];
  while (!reader.isAtEnd) {
    const id = reader.bytes(1);
    parts.push(id, sized(edit(id[0], reader.sized())));
  }
  return Buffer.concat(parts);
}

class Reader {
  #buffer;
  #at = 0;

  constructor(buffer) {
    this.#buffer = buffer;
  }

  get isAtEnd() {
    return this.#at >= this.#buffer.length;
  }

  bytes(length) {
    return this.#buffer.subarray(this.#at, (this.#at += length));
  }

  /** Reads LEB128: seven bits in each byte, and the eighth says that more follow. */
  number() {
    const byte = this.#buffer[this.#at++];
    return byte >= 0x80 ? byte - 0x80 + 0x80 * this.number() : byte;
  }

  sized() {
    return this.bytes(this.number());
  }
}

const sized = (bytes) => Buffer.concat([Buffer.from(signed(bytes.length)), bytes]);

/** Encodes a number that isn't negative as signed LEB128. The result is also valid as unsigned LEB128. */
export const signed = (value) => (value < 0x40 ? [value] : [0x80 | (value & 0x7f), ...signed(value >>> 7)]);
