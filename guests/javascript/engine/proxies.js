// Remembers all proxies, for `util.types.isProxy`. The engine has no way to recognize one.

const proxies = new WeakSet();

export const isProxy = (value) => proxies.has(value);

function remember(proxy) {
  proxies.add(proxy);
  return proxy;
}

export function trackProxies() {
  const original = Proxy;
  const { revocable } = Proxy;
  original.revocable = (target, handler) => {
    const created = revocable(target, handler);
    remember(created.proxy);
    return created;
  };
  // A proxy around the class Proxy itself, which sees every `new Proxy(target, handler)`.
  globalThis.Proxy = new original(original, { construct: (_, values) => remember(new original(values[0], values[1])) });
}
