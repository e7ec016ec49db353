// Our replacement for the package pg lacks some of its features. These helpers warn when code uses one that would
// otherwise silently have no effect.

const warned = new Set();

export function warnMissing(what, advice) {
  if (warned.has(what)) return;
  console.warn(`${what} isn't supported in a handler's pg; ${advice}`);
  warned.add(what);
}

/** Defines properties that warn when they are read, unless code has assigned a value first. */
export function defineMissing(prototype, owner, names, advice) {
  for (const name of names) {
    Object.defineProperty(prototype, name, {
      get: () => warnMissing(`${owner}.${name}`, advice),
      set(value) {
        Object.defineProperty(this, name, { value, configurable: true, enumerable: true, writable: true });
      },
    });
  }
}
