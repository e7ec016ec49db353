// Reads the filter for dead letters from the page's URL, and converts it for the API.

const NAMES = ["group", "handler", "subscription", "reason", "search", "text", "since", "missing"];

/** The values of `since` in the address, with their labels and hours. */
export const PERIODS = new Map([
  ["1h", { label: "Last hour", hours: 1 }],
  ["24h", { label: "Last 24 hours", hours: 24 }],
  ["7d", { label: "Last 7 days", hours: 168 }],
]);

/** Reads the filter from the URL's query, and drops empty and unknown values. */
export function readFilter(query) {
  const filter = Object.fromEntries(
    NAMES.filter((name) => query.get(name)?.trim()).map((name) => [name, query.get(name)]),
  );

  if (!PERIODS.has(filter.since)) delete filter.since;
  if (filter.missing === "true") filter.missing = true;
  else delete filter.missing;
  return filter;
}

/** Replaces the period in `since`, such as "24h", by the time at which that period began. */
export function toApiFilter(filter) {
  if (!filter.since) return filter;

  const since = new Date(Date.now() - PERIODS.get(filter.since).hours * 3_600_000);
  return { ...filter, since: since.toISOString() };
}
