// node:url. Its old functions, such as `parse`, come from the package for browsers.
import punycode from "punycode";
import legacy from "url";

export const { Url, parse, resolve } = legacy;
export const { URL, URLSearchParams } = globalThis;

export function format(url, { auth = true, fragment = true, search = true } = {}) {
  if (!(url instanceof URL)) return legacy.format(url);
  // Clears the parts whose option is false. `Object.assign` skips an argument that is `true`.
  return Object.assign(
    new URL(url),
    auth || { username: "", password: "" },
    fragment || { hash: "" },
    search || { search: "" },
  ).href;
}

/** Returns an empty string for an invalid domain. */
export function domainToASCII(domain) {
  const [host] = String(domain).split(/[/\\?#]/);
  const hasUserOrPort = /@|:[^\]]*$/.test(host);
  return !hasUserOrPort && URL.canParse(`http://${host}`) ? new URL(`http://${host}`).hostname : "";
}

export const domainToUnicode = (domain) => punycode.toUnicode(domainToASCII(domain));

export function fileURLToPath(url) {
  const { protocol, pathname } = new URL(url);
  if (protocol !== "file:") throw new TypeError("the URL must start with file:");
  return decodeURIComponent(pathname);
}

export const pathToFileURL = (path) => new URL(path.replace(/[%?#\\\s]/g, encodeURIComponent), "file:///");

export function urlToHttpOptions({ protocol, hostname, port, pathname, search, hash, href, username, password }) {
  const options = {
    protocol,
    hostname: hostname.replace(/^\[|\]$/g, ""),
    hash,
    search,
    pathname,
    path: pathname + search,
    href,
  };
  if (port !== "") options.port = Number(port);
  if (username || password) options.auth = `${decodeURIComponent(username)}:${decodeURIComponent(password)}`;
  return options;
}
