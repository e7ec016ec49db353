// The token of this tab. It isn't a cookie, so no other site can act with it.

import { createContext } from "preact";
import { useContext, useLayoutEffect, useState } from "preact/hooks";

/** Hosts behind one proxy share the storage, and must not get each other's tokens. */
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

/** Returns the token, or else the reason why the last session ended. For the root only. */
export function useSession() {
  const [state, setState] = useState(session);
  useLayoutEffect(() => {
    onChange = setState;
  }, []);
  return state;
}

/** Returns the reason if the caller lacks this role, and otherwise undefined. */
export function useDenial(role) {
  const caller = useContext(Caller);
  if (role && ROLES.indexOf(caller.role) < ROLES.indexOf(role)) {
    return `needs the role ${role}; your token has the role ${caller.role}`;
  }
}

/** If the browser blocks the storage, the session lasts until a reload. */
function withStorage(use) {
  try {
    return use(sessionStorage);
  } catch {
    return null;
  }
}
