// Remembers all proxies, for `util.types.isProxy`. The engine has no way to recognize one.

const proxies = new WeakSet();

export const isProxy = (value) => proxies.has(value);

const remember = (proxy) => (proxies.add(proxy), proxy);

export function trackProxies() {
  const [original, { revocable }] = [Proxy, Proxy];
  original.revocable = (target, handler) => {
    const created = revocable(target, handler);
    remember(created.proxy);
    return created;
  };
  globalThis.Proxy = new original(original, { construct: (_, values) => remember(new original(values[0], values[1])) });
}
