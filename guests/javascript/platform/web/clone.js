// The global `structuredClone`. It copies data, and throws for anything else, such as a function.

const ERRORS = { EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError };

export function structuredClone(value, options) {
  if (options?.transfer?.length > 0) throw new DOMException("`transfer` isn't supported", "DataCloneError");
  return clone(value, new Map());
}

/** `copies` has the objects that were already copied, so that a cycle ends and shared objects stay shared. */
function clone(value, copies) {
  if (Object(value) !== value && typeof value !== "symbol") return value;
  if (copies.has(value)) return copies.get(value);

  const inner = (item) => clone(item, copies);
  const copy = createEmpty(value, inner);
  copies.set(value, copy);

  if (value instanceof Map) value.forEach((item, key) => copy.set(inner(key), inner(item)));
  else if (value instanceof Set) value.forEach((item) => copy.add(inner(item)));
  else if (value instanceof Error)
    Object.assign(copy, { stack: value.stack }, "cause" in value && { cause: inner(value.cause) });
  else if (Array.isArray(copy) || Object.getPrototypeOf(copy) === Object.prototype) {
    // We define the properties instead of assigning them, because an assignment to "__proto__" would change the
    // prototype.
    for (const key of Object.keys(value)) {
      Object.defineProperty(copy, key, {
        value: inner(value[key]),
        writable: true,
        enumerable: true,
        configurable: true,
      });
    }
  }
  return copy;
}

/** Returns a container without its items, or the complete copy of a value that has none. `inner` clones a part. */
function createEmpty(value, inner) {
  const kind = Object.prototype.toString.call(value).slice("[object ".length, -1);
  if (ArrayBuffer.isView(value))
    return new globalThis[kind](inner(value.buffer), value.byteOffset, value.length ?? value.byteLength);

  switch (kind) {
    case "Object":
      return {};
    case "Array":
      return new Array(value.length);
    case "Map":
    case "Set":
      return new globalThis[kind]();
    case "Date":
    case "RegExp":
      return new globalThis[kind](value);
    case "Boolean":
    case "Number":
    case "String":
      return Object(value.valueOf());
    case "ArrayBuffer":
      return value.slice(0);
    case "Error":
      return new (ERRORS[value.name] ?? Error)(value.message);
    default:
      throw new DOMException(`a ${kind} can't be cloned`, "DataCloneError");
  }
}
