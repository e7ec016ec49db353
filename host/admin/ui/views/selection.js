// The parts that the two views of dead letters (groups and list) share: filters, buttons and
// notices. The *index* is the host's record of dead letters. It can differ from the brokers' real
// queues (the *destinations*) until a *scan* reads those.

import { useEffect, useState } from "preact/hooks";
import { get, withQuery } from "../lib/api.js";
import { isAllHandlers, tenantOf } from "../lib/bindings.js";
import { PERIODS, toApiFilter } from "../lib/filter.js";
import { capitalize, deadLetters, number } from "../lib/format.js";
import { html } from "../lib/html.js";
import { mainSubscriptions } from "../lib/plans.js";
import { SLOW_MS, TYPING_PAUSE_MS, usePoll } from "../lib/poll.js";
import { links } from "../lib/router.js";
import { Button, Notice, Search, Text } from "../parts/basics.js";

const REASONS = ["unacceptable", "delivery-error", "none"];
const MAX_NOTICE_LINES = 3;

/** Polls an address with a filter. Each request computes `since` from the current time. */
export function useFiltered(address, filter, parameters = {}) {
  const build = (filter) => withQuery(address, { ...filter, ...parameters });
  const load = (signal) => get(build(toApiFilter(filter)), signal);
  return usePoll(build(filter), { intervalMs: SLOW_MS, load });
}

/** `link` turns a filter into the address of the current view. */
export function Filters({ filter, link, status }) {
  const change = (values) => location.replace(link({ ...filter, ...values }));
  const [text, setText] = useState(filter.search ?? "");

  useEffect(() => setText(filter.search ?? ""), [filter.search]);
  useEffect(() => {
    if (text === (filter.search ?? "")) return;

    const timer = setTimeout(() => change({ search: text }), TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [text, link(filter)]);

  // Always offer the filter's current value. It may name a removed subscription that still has dead
  // letters.
  const choices = (name, values) => [...new Set([...values, filter[name]])].filter(Boolean);
  const select = (name, label, any, values, describe = (value) => value) =>
    html`<select
      aria-label=${label}
      value=${filter[name] ?? ""}
      onChange=${(event) => change({ [name]: event.target.value })}
    >
      <option value="">${any}</option>
      ${choices(name, values).map((it) => html`<option value=${it}>${describe(it)}</option>`)}
    </select>`;
  const chip = (name, text) =>
    filter[name] &&
    html`<a class="chip" href=${link({ ...filter, [name]: null })} title="Remove this filter">
      <${Text} value=${text} max=${80} /><span aria-hidden="true">×</span>
    </a>`;

  return html`<div class="filters" role="search" aria-label="Dead letters">
    <${Search} label="Search ids, bodies, headers and errors" value=${text} onInput=${setText} />
    ${select(
      "subscription",
      "Subscription",
      "All subscriptions",
      mainSubscriptions(status).map((it) => it.name),
    )}
    ${select("reason", "Reason", "Any reason", REASONS)}
    ${select("since", "Time of rejection", "Any time", PERIODS.keys(), describePeriod)}
    ${chip("group", `Group ${filter.group}`)}
    ${chip("handler", describeHandler(filter.handler))}
    ${chip("text", `Error has ${filter.text}`)}
    ${chip("missing", "Only in the index")}
  </div>`;
}

/** `scope` completes the labels, as in "Redrive all". */
export function ActionButtons({ scope = "", filter, onAction }) {
  const button = (name, kind, needs) =>
    html`<${Button} kind=${kind} needs=${needs} onClick=${() => onAction({ name, filter })}>
      ${`${capitalize(name)} ${scope}`.trim()}
    <//>`;

  return [
    button("save"),
    button("discard", "danger", "operate"),
    button("redrive", "primary", "operate"),
  ];
}

/** Whether the brokers confirm that the index has every dead letter. */
export function isComplete({ destinations, has_hidden }) {
  return !has_hidden && destinations.every((it) => !it.is_configured || it.depth === it.indexed);
}

/** Says how the index differs from the destinations, like the hints of the commands. */
export function IndexNotices({ summary, filter, onAction }) {
  if (!summary) return null;
  if (filter.missing) {
    return html`<${Notice}>
      Only the index still has these copies. The broker has dropped the messages, or another host
      or program has removed them, maybe after a redrive.
    <//>`;
  }

  const differing = summary.destinations.filter(
    (it) => it.is_configured && it.depth !== it.indexed,
  );
  const missing = summary.destinations.filter((it) => it.missing > 0);
  const level = differing.some((it) => it.depth > it.indexed) ? "warning" : "info";
  const scan = html`<${Button}
    kind="small"
    needs="operate"
    onClick=${() => onAction({ name: "scan" })}
  >
    Scan
  <//>`;
  const show = html`<a class="button small" href=${links.groups({ missing: true })}>
    Show copies
  </a>`;

  return html`
    ${summary.has_hidden && html`<${HiddenNotice} />`}
    ${
      differing.length > 0 &&
      html`<${Notice} level=${level} action=${scan}>
        <strong>This list may be incomplete.</strong> A scan reads the destinations.
        <${Lines} destinations=${differing} describe=${describeDifference} />
      <//>`
    }
    ${
      missing.length > 0 &&
      html`<${Notice} action=${show}>
        <strong>The index has copies that aren't in this list.</strong>
        <${Lines} destinations=${missing} describe=${describeMissing} />
      <//>`
    }
  `;
}

export function HiddenNotice() {
  return html`<${Notice}>
    <strong>Some dead letters are hidden.</strong> You share a dead-letter queue with other tenants,
    so only the operator sees the dead letters there.
  <//>`;
}

function Lines({ destinations, describe }) {
  const line = (destination) => html`<p><${Text} value=${describe(destination)} /></p>`;
  const hidden = destinations.length - MAX_NOTICE_LINES;
  return html`
    ${destinations.slice(0, MAX_NOTICE_LINES).map(line)}
    ${hidden > 0 && html`<p>and ${number(hidden)} more</p>`}
  `;
}

function describeHandler(name = "") {
  return isAllHandlers(name) ? `No handler (${tenantOf(name)})` : `Handler ${name}`;
}

function describePeriod(name) {
  return PERIODS.get(name).label;
}

function describeDifference({ name, depth, indexed }) {
  if (depth == null) return `${name} didn't report its number of dead letters.`;
  return `${name} has ${deadLetters(depth)}, but the host knows ${number(indexed)}.`;
}

function describeMissing({ name, missing, is_configured }) {
  if (is_configured) return `${name} no longer delivers ${deadLetters(missing)}.`;
  return `${name} had ${deadLetters(missing)}, but this host's configuration doesn't name it.`;
}
