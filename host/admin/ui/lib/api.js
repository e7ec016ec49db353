// Requests to the host. Addresses are relative, so that the page works under a proxy's prefix.

import { currentToken, signOut } from "./session.js";

/** The host closes a connection after this time anyway. */
const TIMEOUT_MS = 10_000;

const TOKEN_REFUSED = "The host no longer accepts your token. It was revoked or replaced.";

/** A request that failed. The status is 0 if the host didn't answer. */
export class ApiError extends Error {
  constructor(status, message) {
    super(message);
    this.status = status;
  }

  /** Whether the request may have had its effect, although it has failed. */
  get isUnconfirmed() {
    return this.status === 0 || this.status >= 500;
  }

  /** Whether the same request may work later. */
  get isTemporary() {
    return this.isUnconfirmed || this.status === 429;
  }
}

/** A tag for templates that encodes each value as one segment of a path. */
export function path(parts, ...values) {
  return String.raw(parts, ...values.map(encodeURIComponent));
}

/** Appends the parameters that have a value. */
export function withQuery(address, parameters) {
  const query = new URLSearchParams(Object.entries(parameters).filter(([, value]) => value));
  return query.toString() ? `${address}?${query}` : address;
}

/** The address of a handler, whose name is `tenant/name`. */
export function handlerPath(name) {
  const [tenant, handler] = name.split("/");
  return path`v1/handlers/${tenant}/${handler}`;
}

export function get(address, signal) {
  return request("GET", address, { signal });
}

/** Returns the answer's JSON. Signs out if the host refuses the session's token. */
export async function request(method, address, options = {}) {
  const { token = currentToken() } = options;
  const { status, text } = await send(method, address, { ...options, token });

  if (status === 401 && token && token === currentToken()) signOut(TOKEN_REFUSED);
  if (status === 204) return null;

  const answer = parse(text);
  if (status < 300 && answer) return answer;
  throw new ApiError(status, answer?.detail ?? `unexpected answer with status ${status}`);
}

async function send(method, address, { token, body, signal, timeoutMs = TIMEOUT_MS }) {
  const timeout = AbortSignal.timeout(timeoutMs);

  // The audit log and the list of jobs show this name next to the token's.
  const headers = { From: "web-ui" };
  if (token) headers.Authorization = `Bearer ${token}`;
  if (body) headers["Content-Type"] = "application/json";

  try {
    const response = await fetch(address, {
      method,
      headers,
      body: body && JSON.stringify(body),
      cache: "no-store",
      signal: signal ? AbortSignal.any([signal, timeout]) : timeout,
    });
    return { status: response.status, text: await response.text() };
  } catch {
    const problem = timeout.aborted ? "didn't answer in time" : "can't be reached";
    throw new ApiError(0, `the host ${problem}`);
  }
}

/** Returns null if the text isn't JSON. A proxy may answer with an HTML page instead. */
function parse(text) {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
