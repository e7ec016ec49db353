// The table of subscriptions, and pausing them.

import { useRef, useState } from "preact/hooks";
import { path, request, withQuery } from "../lib/api.js";
import { canResume, isRunning, seriesOf } from "../lib/status.js";
import { handlersOf, isAllHandlers } from "../lib/bindings.js";
import { command } from "../lib/commands.js";
import { capitalize, count, number, rate } from "../lib/format.js";
import { html } from "../lib/html.js";
import { isOnPlan } from "../lib/plans.js";
import { refresh, usePoll } from "../lib/poll.js";
import {
  Badge,
  Button,
  Card,
  Command,
  Count,
  Empty,
  ErrorNotice,
  HandlerLink,
  RoleNote,
  Search,
  Text,
} from "../parts/basics.js";
import { OUTCOMES, Sparkline } from "../parts/charts.js";
import { Dialog } from "../parts/dialog.js";
import { Table, useSearch } from "../parts/table.js";

const ACTIVITY_INTERVAL_MS = 10_000;

/** Polls the last hour of these subscriptions, and of all together. Null requests nothing. */
export function useActivity(names) {
  const address = names && withQuery("v1/activity", { subscriptions: names.join(",") });
  return usePoll(address, { intervalMs: ACTIVITY_INTERVAL_MS, keepsData: true });
}

/** Puts the urgent ones first. Each then keeps its place, so that no row moves under the pointer. */
function useSorted(subscriptions) {
  const urgencies = useRef(new Map()).current;
  for (const it of subscriptions) {
    if (!urgencies.has(it.name)) urgencies.set(it.name, !it.healthy + !isRunning(it));
  }
  return subscriptions.toSorted((a, b) => urgencies.get(b.name) - urgencies.get(a.name));
}

export function Subscriptions({ subscriptions }) {
  const sorted = useSorted(subscriptions);
  const jobs = usePoll(subscriptions.some(canResume) ? "v1/jobs" : null).data?.jobs ?? [];
  const hasRedrive = jobs.some((job) => job.operation === "redrive" && !job.dry_run);
  const names = (it) => [it.name, ...handlersOf(it), it.condition];
  const { rows, pager, search } = useSearch(sorted, "subscriptions", names);
  const activity = useActivity(rows.length > 0 ? rows.map((it) => it.name).sort() : null);

  if (subscriptions.length === 0) {
    return html`<${Card} title="Subscriptions">
      <${Empty} title="No subscriptions">The operator adds them to the configuration file.<//>
    <//>`;
  }

  const tools = (subscriptions.length > 1 || search.value) && html`<${Search} ...${search} />`;
  const event = subscriptions.some(isOnPlan) ? "loads the tenant" : "starts";
  return html`<${Card} title="Subscriptions" tools=${tools}>
    ${
      rows.length === 0
        ? html`<${Empty} title="No subscription matches" />`
        : html`<${Table}
            label="Subscriptions"
            columns=${columns(activity.data, hasRedrive)}
            rows=${rows.flatMap((it) => [it, ...nestedRows(it)])}
            rowKey=${(it) => it.name}
            isNested=${(it) => it.isNested}
          />`
    }
    ${pager}
    <div class="card-footer">
      <p class="note">
        The counts start at 0 when a host ${event}. Waiting is measured about once a minute.
      </p>
      <${RoleNote} needs="operate" action="Pausing and resuming" />
    </div>
  <//>`;
}

/** Splits a subscription's counts by handler, unless one handler gets all messages. */
function nestedRows(subscription) {
  const { name, handler, handlers = [], unmatched } = subscription;
  if (!isAllHandlers(handler)) return [];

  const rows = unmatched > 0 ? [...handlers, { unmatched }] : handlers;
  const nest = (row) => ({ ...row, name: `${name}/${row.handler ?? ""}`, isNested: true });
  return rows.map(nest);
}

function columns(activity, hasRedrive) {
  const counter = (name) => ({
    title: capitalize(name),
    kind: "number",
    cell: (it) => html`<${Count} value=${it[name]} />`,
  });

  const onlyIf = (applies) => (column) => ({
    ...column,
    cell: (it) => (applies(it) ? column.cell(it) : null),
  });
  const unlessNested = onlyIf((it) => !it.isNested);

  const before = [
    {
      title: "State",
      cell: (it) => html`<${State} subscription=${it} hasRedrive=${hasRedrive} />`,
    },
    { title: "Rate", kind: "number", cell: (it) => rate(it.messages_per_second) },
  ];
  const after = [
    counter("waiting"),
    {
      title: "Last hour",
      kind: "trend",
      cell: (it) => html`<${Sparkline} series=${seriesOf(activity, it.name)} />`,
    },
    { title: "Action", kind: "control", cell: (it) => html`<${PauseButton} subscription=${it} />` },
  ];

  return [
    { title: "Subscription", kind: "main", cell: (it) => html`<${Name} row=${it} />` },
    ...before.map(unlessNested),
    ...OUTCOMES.map(counter).map(onlyIf((it) => it.handler)),
    ...after.map(unlessNested),
  ];
}

function Name({ row }) {
  const { name, handler, unmatched, isNested } = row;
  if (!handler) return html`<span class="muted">${number(unmatched)} unmatched</span>`;

  const link = html`<${HandlerLink} name=${handler} />`;
  if (isNested) return link;

  const handlers = isAllHandlers(handler) ? count(handlersOf(row).length, "handler") : link;
  return html`<${Text} value=${name} max=${140} />
    <div class="secondary">${handlers}</div>`;
}

/** A pause stops neither the calls in progress nor a redrive. */
function describeRemainingCalls(subscription, hasRedrive) {
  if (!canResume(subscription)) return null;
  const { in_flight } = subscription;
  if (in_flight > 0) return `the handler still runs for ${count(in_flight, "message")}`;
  return hasRedrive && "the handler may still run for a redrive";
}

function State({ subscription, hasRedrive }) {
  const remaining = describeRemainingCalls(subscription, hasRedrive);
  const { healthy, condition, problem } = subscription;
  const level = isRunning(subscription) ? "ok" : healthy ? "warning" : "error";

  return html`<${Badge} level=${level}>${condition}<//>
    ${remaining && html`<div class="secondary">${remaining}</div>`}
    ${
      problem &&
      html`<div class="secondary problem">
        <${Text} value=${problem} max=${80} />
      </div>`
    }`;
}

function describeUnconfirmed({ unconfirmed_hosts }) {
  const hosts = unconfirmed_hosts.join(", ") || "the other hosts";
  const error = new Error(`the change is saved, but ${hosts} may go on as before`);
  return { error, title: "Not confirmed by all hosts" };
}

/** Pauses or resumes. Both are easy to undo, so it doesn't ask first. */
export function PauseButton({ subscription }) {
  const [{ isBusy, failure }, setState] = useState({});
  const { name } = subscription;
  const [verb, method] = canResume(subscription) ? ["resume", "DELETE"] : ["pause", "PUT"];
  const label = `${capitalize(verb)} ${name}`;
  const equivalent = command(verb, {}, [name]);

  async function send() {
    setState({ isBusy: true });
    try {
      const unconfirmed = await request(method, path`v1/subscriptions/${name}/pause`);
      setState({ failure: unconfirmed && { ...describeUnconfirmed(unconfirmed), equivalent } });
    } catch (error) {
      const title = error.isUnconfirmed
        ? `Not confirmed: ${name} may still ${verb}`
        : `Can't ${verb} ${name}`;
      setState({ failure: { error, title, equivalent } });
    }
    refresh();
  }

  const close = () => setState({});
  return html`
    <${Button}
      kind="small"
      needs="operate"
      label=${label}
      hint=${equivalent}
      isDisabled=${isBusy}
      onClick=${send}
    >
      ${capitalize(verb)}
    <//>
    ${
      failure &&
      html`<${Dialog} title=${failure.title} onClose=${close}>
        <${ErrorNotice} error=${failure.error} />
        <${Command} text=${failure.equivalent} />
        <div class="dialog-actions"><${Button} onClick=${close}>Close<//></div>
      <//>`
    }
  `;
}
