// Notices what a library uses while the build loads it into the snapshot. See libraries.js.

export const snapshot = {
  /** There is no host yet, and all instances will share what is computed now. */
  isBuilding: true,
  /** Whether the current library used something that differs between instances. */
  needsInstance: false,
  /** The environment variables that libraries have read. They were all undefined. */
  variables: new Set(),
  /** Whether the handler's code has just set one of them. The next `require` loads libraries again. */
  isOutdated: false,
};

/**
 * Call this before using the host, the time or random numbers. During the build, it stops the library that is loading,
 * so that each instance loads it instead.
 */
export function throwIfBuilding() {
  if (!snapshot.isBuilding) return;
  // The error alone isn't enough, because the library may catch it.
  snapshot.needsInstance = true;
  throw new Error("this isn't available during the build");
}
