// The token of this tab. It isn't a cookie, so no other site can act with it.

import { createContext } from "preact";
import { useContext, useLayoutEffect, useState } from "preact/hooks";

/**
 * The token's key in `sessionStorage`. It includes the path, because hosts behind one proxy share
 * that storage, and must not get each other's tokens.
 */
const KEY = `pumphouse-token:${location.pathname}`;

/** Each role includes those before it. */
const ROLES = ["read", "deploy", "operate"];

let session = { token: withStorage((storage) => storage.getItem(KEY)) };
let onChange = () => {};

/** The answer of `GET /v1/caller`. */
export const Caller = createContext();

export function currentToken() {
  return session.token;
}

export function signIn(token) {
  withStorage((storage) => storage.setItem(KEY, token));
  onChange((session = { token }));
}

export function signOut(reason) {
  withStorage((storage) => storage.removeItem(KEY));
  onChange((session = { reason }));
}

/**
 * Returns `{ token }`, or else `{ reason }` with why the last session ended. Only the root
 * component may call this, because there is only one `onChange`.
 */
export function useSession() {
  const [state, setState] = useState(session);
  useLayoutEffect(() => {
    onChange = setState;
  }, []);
  return state;
}

/** If the caller lacks this role, returns a text that says so. Otherwise returns undefined. */
export function useDenial(role) {
  const caller = useContext(Caller);
  if (role && ROLES.indexOf(caller.role) < ROLES.indexOf(role)) {
    return `needs the role ${role}; your token has the role ${caller.role}`;
  }
}

/**
 * Calls `use` with `sessionStorage`. Returns null if the browser blocks the storage, and the
 * session then lasts only until a reload.
 */
function withStorage(use) {
  try {
    return use(sessionStorage);
  } catch {
    return null;
  }
}
