// Warns when code uses a part of the package pg that we lack, and that would otherwise just have no effect.

const warned = new Set();

export function warnMissing(what, advice) {
  if (warned.has(what)) return;
  console.warn(`${what} isn't supported in a handler's pg; ${advice}`);
  warned.add(what);
}

/** Reading one of these properties warns, unless code has assigned it. */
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
