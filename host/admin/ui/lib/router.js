// The fragment selects the view, such as `#/dead-letters/list?group=3fa1c27be904`.

import { useLayoutEffect, useState } from "preact/hooks";
import { path, withQuery } from "./api.js";

export const links = {
  overview: "#/",
  groups: (filter = {}) => withQuery("#/dead-letters", filter),
  list: (filter) => withQuery("#/dead-letters/list", filter),
  deadLetter: (id, filter) => withQuery(path`#/dead-letters/${id}`, filter),
  handlers: "#/handlers",
  handler: (name) => `#/handlers/${name.split("/").map(encodeURIComponent).join("/")}`,
  tenants: (search) => withQuery("#/tenants", { search }),
  tenant: (name) => path`#/tenants/${name}`,
};

/** Returns the fragment's `path`, its decoded `segments`, and its `query`. */
export function useRoute() {
  const [hash, setHash] = useState(location.hash);

  useLayoutEffect(() => {
    const update = () => setHash(location.hash);
    addEventListener("hashchange", update);
    return () => removeEventListener("hashchange", update);
  }, []);

  const [, path, query] = hash.match(/^#?\/?([^?]*)\??(.*)$/s);
  const segments = path.split("/").filter(Boolean).map(decode);
  return { path, segments, query: new URLSearchParams(query) };
}

/** Returns the sign-in code in the address, and removes it from there and from the history. */
export function takeCode() {
  if (!location.hash.startsWith("#code=")) return null;

  const code = decode(location.hash.slice("#code=".length));
  history.replaceState(null, "", links.overview);
  return code;
}

function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
