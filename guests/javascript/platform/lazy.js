/** Defines properties that call `load` when they are first read, and are ordinary properties from then on. */
export function defineLazily(object, names, load) {
  for (const name of names) {
    const set = (value) => {
      Object.defineProperty(object, name, { value, writable: true, configurable: true });
      return value;
    };
    Object.defineProperty(object, name, { get: () => set(load()[name]), set, configurable: true });
  }
}
