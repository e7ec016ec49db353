// What a handler and its tenant use, next to their limits.

import { handlerPath, path } from "../lib/api.js";
import { callTime, count, number, parseSize, size, sum } from "../lib/format.js";
import { html } from "../lib/html.js";
import { SLOW_MS, usePoll } from "../lib/poll.js";
import { Card, Count, DetailList, Loaded, Notice, Text } from "../parts/basics.js";
import { Table } from "../parts/table.js";

const COLUMNS = [
  { title: "Limit", kind: "main", cell: (row) => row.name },
  { title: "Allowed", cell: ({ allowed }) => (allowed === "none" ? "no limit" : allowed) },
  { title: "Used", kind: "long", cell: (row) => html`<${Used} ...${row} />` },
  { title: "Times exceeded", kind: "number", cell: (row) => html`<${Count} value=${row.trips} />` },
];

export function Usage({ name, isShared }) {
  const handler = usePoll(handlerPath(name), { intervalMs: SLOW_MS });
  const tenant = usePoll(path`v1/tenants/${name.split("/")[0]}`, { intervalMs: SLOW_MS });
  const event = tenant.data?.plan ? "loaded the tenant" : "started";
  const scope = isShared ? `On this host only, since it ${event}` : `Since the host ${event}`;

  return html`<${Card} title="Usage and limits" tools=${html`<span class="muted">${scope}</span>`}>
    ${
      tenant.data?.throttled &&
      html`<${Notice} level="warning">The tenant is throttled, because its calls wait too long.<//>`
    }
    <${Loaded} result=${handler} what="the usage">
      ${(data) => html`<${Content} handler=${data} tenant=${tenant.data} />`}
    <//>
  <//>`;
}

function Content({ handler, tenant }) {
  const { usage, grants } = handler;
  const stats = [
    ["calls", number(usage.calls)],
    ["faults", number(sum(Object.values(usage.faults)))],
    ["processor time", `${number(usage.cpu_seconds)} s`],
    ["instances", number(usage.instances)],
  ];
  const rows = [...handlerLimits(handler), ...(tenant ? tenantLimits(tenant) : [])];

  return html`
    <${DetailList} kind="stats" rows=${stats} />
    <${Table} label="Limits" columns=${COLUMNS} rows=${rows} rowKey=${(row) => row.name} />
    <p class="card-footer note">Grants: <${Text} value=${grants.join(", ") || "none"} /></p>
  `;
}

function handlerLimits({ limits, usage }) {
  const limit = (key) => ({ allowed: limits[key], trips: usage.limit_trips[key] ?? 0 });
  const average = (seconds) => `${callTime(seconds / usage.calls)} on average`;
  const longest = `longest ${callTime(usage.duration_peak_seconds)}`;

  return [
    {
      name: "Memory of an instance",
      ...limit("memory"),
      used: `${size(usage.memory_peak_bytes)} at most`,
      share: usage.memory_peak_bytes / parseSize(limits.memory ?? ""),
    },
    {
      name: "Processor time of a call",
      ...limit("cpu"),
      used: usage.calls > 0 && average(usage.cpu_seconds),
    },
    {
      name: "Duration of a call",
      ...limit("deadline"),
      used: usage.calls > 0 && `${average(usage.duration_seconds)}, ${longest}`,
    },
    {
      name: "Concurrent calls",
      allowed: limits.concurrency,
      used: `${count(usage.instances_peak, "instance")} at most`,
    },
  ];
}

function tenantLimits({ limits, usage, running, waiting }) {
  return [
    {
      name: "Concurrent calls of the tenant",
      allowed: limits.concurrency,
      used: `${number(running)} now, ${number(waiting)} waiting`,
      share: running / limits.concurrency,
    },
    { name: "Message rate of the tenant", allowed: limits.messages_rate },
    {
      name: "Log rate of the tenant",
      allowed: limits.log_rate,
      used: `${count(usage.log_dropped, "line")} dropped`,
    },
  ];
}

function Used({ name, used, share }) {
  if (!used) return html`<${Count} />`;

  return html`<div class="used">
    ${
      Number.isFinite(share) &&
      html`<progress class=${share >= 0.9 ? "high" : ""} aria-label=${name} value=${share} />`
    }
    ${used}
  </div>`;
}
