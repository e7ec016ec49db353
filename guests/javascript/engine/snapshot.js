// Records what a library uses while the build loads it into the snapshot, the memory from which every instance starts.
// libraries.js then decides whether instances must load that library again.

export const snapshot = {
  /** True during the build. There is no host yet, and all instances will share what is computed now. */
  isBuilding: true,
  /** Whether the current library used something that differs between instances. */
  needsInstance: false,
  /** The names of the environment variables that libraries have read during the build, when all were undefined. */
  variables: new Set(),
  /**
   * Whether the handler's code has just set one of those variables. If so, the next `require` loads libraries again.
   */
  isOutdated: false,
};

/**
 * Call this before using the host, the time or random numbers. During the build, it throws to stop the library that is
 * loading. Each instance then loads that library itself.
 */
export function throwIfBuilding() {
  if (!snapshot.isBuilding) return;
  // The error alone isn't enough, because the library may catch it.
  snapshot.needsInstance = true;
  throw new Error("this isn't available during the build");
}
