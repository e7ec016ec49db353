// Reads the host's status and its summary of dead letters.

/** The destinations that may have dead letters which the host doesn't know. */
export function uncountedDestinations(summary) {
  const uncounted = summary?.destinations.filter((it) => it.is_configured && it.depth == null);
  return uncounted?.map((it) => it.name) ?? [];
}

/** One text for each warning about a queue. It starts with the names of its subscriptions. */
export function queueWarnings(subscriptions) {
  const names = new Map();
  for (const { name, warnings = [] } of subscriptions) {
    for (const text of warnings) names.set(text, [...(names.get(text) ?? []), name]);
  }
  return [...names].map(([text, names]) => `${names.join(", ")}: ${text}`);
}

/**
 * A subscription's counts for the last hour, or null. Checks for an own property, because a
 * subscription may have a name such as `constructor`.
 */
export function seriesOf(activity, name) {
  return activity && Object.hasOwn(activity.subscriptions, name)
    ? activity.subscriptions[name]
    : null;
}

export function isRunning(subscription) {
  return subscription.healthy && subscription.condition === "running";
}

export function canResume(subscription) {
  return subscription.condition === "paused";
}

export function isUndeployed({ digest, component, compiling, problem }) {
  return !(digest || component || compiling || problem);
}
