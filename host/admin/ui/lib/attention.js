// Decides which problems the overview lists as needing attention. Each is an *item*, with a `key`,
// a `level`, a `subject` and a `text`, maybe a `detail`, and one action: a `link`, a `command`, or
// a subscription to `resume`.

import { handlersOf, isAllHandlers, tenantOf } from "./bindings.js";
import { command } from "./commands.js";
import { count, deadLetters, duration, number, sum } from "./format.js";
import { links } from "./router.js";

/** A backlog must grow by this many messages to need attention. */
const MIN_GROWTH = 100;

/** A backlog must grow in two periods of this length in a row, so that a burst doesn't count. */
const GROWTH_MINUTES = 3;

/** Older failures of workers don't count. */
const WORKER_MINUTES = 15;

/** Older failures of a handler's outgoing requests appear only on the handler's page. */
const REQUEST_MINUTES = 2;

/** A message that has been retried for this long needs attention. */
const UNFINISHED_MINUTES = 3;

/** The most subscriptions that one `GET /v1/activity` may name. */
const MAX_SERIES = 100;

const EXPLANATIONS = new Map([
  ["starting", "its broker hasn't answered yet"],
  ["held", "its handler has asked for a hold"],
  ["waiting", "something that it needs is unavailable"],
  ["draining", "it finishes its last messages"],
]);

/**
 * Returns the items, errors first. The arguments are the host's status, its summary of dead
 * letters, and its counts for the last hour. The last two may be missing.
 */
export function findAttention(status, summary, activity) {
  const handlers = new Map(status.handlers.map((handler) => [handler.name, handler]));
  const each = (list, findItems) => (list ?? []).flatMap((entry) => [...findItems(entry)]);

  const items = [
    ...installationItems(status),
    ...each(status.hosts, (host) => hostItems(host, status)),
    ...each(status.handlers, handlerItems),
    ...each(status.workers?.failures, workerItems),
    ...each(status.workers?.shortages, shortageItems),
    ...(summary ? groupItems(summary) : []),
    ...each(summary?.destinations, unknownItems),
    ...each(status.subscriptions, (it) => subscriptionItems(it, handlers)),
    ...each(status.subscriptions, (it) => backlogItems(it, seriesOf(activity, it.name))),
    ...each(status.subscriptions, concurrencyItems),
    ...each(status.subscriptions, unfinishedItems),
    ...each(status.unread_queues, queueItems),
  ];
  return items.sort((a, b) => (b.level === "error") - (a.level === "error"));
}

/** The subscriptions whose activity `findAttention` needs. */
export function subscriptionsToWatch(subscriptions) {
  const candidates = subscriptions.filter((it) => it.waiting >= MIN_GROWTH && isRunning(it));
  const largest = candidates.sort((a, b) => b.waiting - a.waiting).slice(0, MAX_SERIES);
  return largest.map((it) => it.name).sort();
}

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

function item(level, kind, subject, text, rest) {
  return { key: `${kind} ${subject}`, level, subject, text, ...rest };
}

function isRecent(at, minutes) {
  return Date.now() - Date.parse(at) <= minutes * 60_000;
}

function showHandler(name) {
  return { href: links.handler(name), label: "Show handler" };
}

/** The action for a subscription's item. With several handlers, any of them may be the cause. */
function investigate({ name, handler }) {
  return isAllHandlers(handler)
    ? { command: command("status", { subscription: name }) }
    : { link: showHandler(handler) };
}

function showDeadLetters(href) {
  return { href, label: "Show dead letters" };
}

function* installationItems({ store_problem, configuration_problem }) {
  if (store_problem) {
    yield item("error", "store", "The shared store", "is unavailable, so only this host is shown", {
      detail: store_problem,
      command: command("status"),
    });
  }
  if (configuration_problem) {
    const text = "has errors, and an earlier one is in use";
    yield item("error", "configuration", "The configuration file", text, {
      detail: configuration_problem,
      command: command("check"),
    });
  }
}

function* hostItems(host, { subscriptions, handlers }) {
  const action = { command: command("status") };
  if (host.is_silent) {
    const text = `has been silent for ${duration(host.last_seen_seconds)}, and isn't in the totals`;
    yield item("error", "silent", host.name, text, action);
  }

  // Subscriptions and handlers with a problem have their own items.
  const hasItem = ({ about }) =>
    subscriptions.some((it) => it.name === about && !it.healthy) ||
    handlers.some((it) => it.name === about && it.problem);
  const problems = host.problems.filter((problem) => !hasItem(problem));
  if (problems.length > 0) {
    const text = `has ${problems.length === 1 ? "a problem" : count(problems.length, "problem")}`;
    yield item("warning", "host", host.name, text, { detail: problems[0].text, ...action });
  }
}

function* handlerItems({ name, problem, canary_error, failed_requests = [] }) {
  const link = showHandler(name);
  if (problem) yield item("error", "handler", name, "has a problem", { detail: problem, link });
  if (canary_error) {
    const text = "had a canary that was rolled back";
    yield item("warning", "canary", name, text, { detail: canary_error, link });
  }

  // Skip the requests that lacked a grant. The host reports those as a problem of the handler's
  // subscriptions, which have their own items.
  const request = failed_requests.find((it) => !it.is_denied && isRecent(it.at, REQUEST_MINUTES));
  if (request) {
    const text = `had ${count(request.times, "request")} that failed`;
    yield item("warning", "requests", name, text, { detail: request.detail, link });
  }
}

function* workerItems({ tenant, host, detail, at }) {
  if (!isRecent(at, WORKER_MINUTES)) return;

  const subject = host ? `${tenant} on ${host}` : tenant;
  const action = { command: command("status") };
  yield item("warning", "worker", subject, "had a worker that failed", { detail, ...action });
}

function* shortageItems({ tenant, host, waits_for, advice }) {
  const subject = host ? `${tenant} on ${host}` : tenant;
  const text = `waits for ${waits_for.replace("-", " ")}`;
  yield item("warning", "shortage", subject, text, { detail: advice, command: command("tenants") });
}

/**
 * One item for each handler that has dead letters. The summary groups them by handler and cause. It
 * has only the largest groups, in descending order, so a handler's first group has its most
 * frequent cause.
 */
function* groupItems({ groups, total }) {
  const others = total - sum(groups.map((group) => group.count));

  const ownerOf = (group) => group.handler ?? group.destination;
  for (const owner of new Set(groups.map(ownerOf))) {
    const own = groups.filter((group) => ownerOf(group) === owner);
    const [{ id, handler, cause }] = own;
    const amount = (others > 0 ? "at least " : "") + deadLetters(sum(own.map((it) => it.count)));
    const isOnlyGroup = own.length === 1;

    const [subject, what] = isAllHandlers(handler ?? "")
      ? [tenantOf(handler), `${amount} that no handler got`]
      : [owner, amount];
    const text = isOnlyGroup ? `has ${what}` : `has ${what}, most often`;
    const link = showDeadLetters(
      isOnlyGroup ? links.list({ group: id }) : links.groups({ handler }),
    );
    yield item("error", `dead letters of ${owner}`, subject, text, { detail: cause, link });
  }

  if (others > 0) {
    const link = showDeadLetters(links.groups());
    yield item("error", "dead letters", "Smaller groups", `have ${deadLetters(others)}`, { link });
  }
}

function* unknownItems({ name, depth, indexed }) {
  if (depth > indexed) {
    const text = `has ${deadLetters(depth - indexed)} that the host hasn't read`;
    yield item("warning", "destination", name, text, { link: showDeadLetters(links.groups()) });
  }
}

function* subscriptionItems(subscription, handlers) {
  if (isRunning(subscription)) return;

  const { name, condition, problem, waiting, healthy } = subscription;
  const state = condition === "running" ? "has a problem" : `is ${condition}`;
  const backlog = waiting > 0 ? `, and ${count(waiting, "message waits", "messages wait")}` : "";
  const details = { detail: problem ?? EXPLANATIONS.get(condition) };
  const undeployed = handlersOf(subscription).find(
    (it) => handlers.has(it) && isUndeployed(handlers.get(it)),
  );

  if (canResume(subscription)) {
    details.resume = subscription;
  } else if (condition === "undeployed" && undeployed) {
    const who = isAllHandlers(subscription.handler) ? undeployed : "its handler";
    details.detail = `${who} has no version yet`;
    details.command = command("deploy", { handler: undeployed });
  } else {
    Object.assign(details, investigate(subscription));
  }
  yield item(healthy ? "warning" : "error", "subscription", name, state + backlog, details);
}

function* concurrencyItems({ name, needs_more_concurrency, concurrency_limited_by }) {
  if (!needs_more_concurrency) return;

  const key = concurrency_limited_by ?? "its concurrency";
  yield item("warning", "concurrency", name, "has waiting messages, but processors are idle", {
    detail: `raise ${key} if the servers that its handler calls can take more load`,
    command: command("status", { subscription: name }),
  });
}

function* unfinishedItems(subscription) {
  const { name, oldest_unfinished: oldest } = subscription;
  if (!oldest || oldest.age_seconds < UNFINISHED_MINUTES * 60) return;

  const text = `has a message that is unfinished after ${duration(oldest.age_seconds)}`;
  const detail = oldest.key ? `${oldest.id}, with the key ${oldest.key}` : oldest.id;
  yield item("warning", "unfinished", name, text, { detail, ...investigate(subscription) });
}

function* backlogItems(subscription, series) {
  if (!series || !isRunning(subscription)) return;

  const { name, waiting } = subscription;
  const [first, middle] = [2, 1].map((periods) => series.waiting.at(-1 - periods * GROWTH_MINUTES));
  if (first !== null && first < middle && middle < waiting && waiting - first >= MIN_GROWTH) {
    const before = `${number(first)} about ${2 * GROWTH_MINUTES} minutes ago`;
    yield item("warning", "backlog", name, "has a growing backlog", {
      detail: `${number(waiting)} messages wait, up from ${before}`,
      ...investigate(subscription),
    });
  }
}

/**
 * An item for an embedded queue that has messages but no reader. Skips the destinations of dead
 * letters, because `groupItems` reports those.
 */
function* queueItems({ name, waiting, is_destination }) {
  if (!is_destination) {
    const text = `has ${count(waiting, "message")}, but no subscription reads this queue`;
    yield item("warning", "queue", name, text, { command: command("peek", {}, [name]) });
  }
}
