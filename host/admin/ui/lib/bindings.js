// The handlers of a subscription.

/**
 * Whether a handler's name is the placeholder `TENANT/*`. A subscription reports it unless a single
 * handler gets all its messages. A dead letter has it if no handler got the message.
 */
export function isAllHandlers(name) {
  return name.endsWith("/*");
}

export function tenantOf(name) {
  return name.split("/")[0];
}

/** The names of a subscription's handlers. */
export function handlersOf({ handler, handlers }) {
  return isAllHandlers(handler) ? handlers.map((it) => it.handler) : [handler];
}
