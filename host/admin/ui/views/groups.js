// The dead letters, grouped by handler and cause.

import { deadLetters, sum } from "../lib/format.js";
import { html } from "../lib/html.js";
import { links } from "../lib/router.js";
import {
  Count,
  Empty,
  HandlerLink,
  Loaded,
  PageHeader,
  RoleNote,
  Text,
  Time,
} from "../parts/basics.js";
import { Table, usePages } from "../parts/table.js";
import { ActionButtons, Filters, IndexNotices, isComplete, useFiltered } from "./selection.js";

export function Groups({ filter, status, jobs, onAction }) {
  const summary = useFiltered("v1/dead-letters/summary", filter);
  const total = summary.data?.total;

  return html`
    <${PageHeader} title="Dead letters">
      ${total > 0 && html`<${ActionButtons} scope="all" filter=${filter} onAction=${onAction} />`}
    <//>
    <${RoleNote} needs="operate" action="Scanning, redriving and discarding" />
    ${jobs}
    <${IndexNotices} summary=${summary.data} filter=${filter} onAction=${onAction} />
    <section class="card" aria-label="Groups">
      <${Filters} filter=${filter} link=${links.groups} status=${status} />
      <${Loaded} result=${summary} what="the dead letters">
        ${(data) => html`<${GroupTable} key=${links.groups(filter)} summary=${data} filter=${filter} />`}
      <//>
    </section>
  `;
}

function GroupTable({ summary, filter }) {
  const { groups, total } = summary;
  const { rows, pager } = usePages(groups, "groups");
  const others = total - sum(groups.map((group) => group.count));
  if (total === 0) return html`<${NoDeadLetters} summary=${summary} filter=${filter} />`;

  const cause = (group) =>
    html`<a href=${links.list({ ...filter, group: group.id })}>
      <${Text} value=${group.cause || "no error text"} max=${200} />
    </a>`;
  const columns = [
    { title: "Cause", kind: "main long", cell: cause },
    { title: "Count", kind: "number", cell: (group) => html`<${Count} value=${group.count} />` },
    { title: "Handler", kind: "name", cell: (group) => html`<${Owner} ...${group} />` },
    { title: "First", cell: (group) => html`<${Time} value=${group.first} />` },
    { title: "Last", cell: (group) => html`<${Time} value=${group.last} />` },
  ];

  return html`
    <${Table} label="Groups" columns=${columns} rows=${rows} rowKey=${(group) => group.id} />
    ${pager}
    <p class="card-footer note">
      ${deadLetters(total)}.
      ${others > 0 && ` Smaller groups have ${deadLetters(others)}; a filter shows them.`}
      ${groups.some((it) => it.cause.includes("*")) && " A * stands for the parts that differ."}
      ${" "}<a href=${links.list(filter)}>List all</a>
    </p>
  `;
}

/** The handler of a group or of a dead letter. */
export function Owner({ handler, destination }) {
  if (handler) return html`<${HandlerLink} name=${handler} />`;
  return html`<span class="muted">unknown, in <${Text} value=${destination} max=${140} /></span>`;
}

export function NoDeadLetters({ summary, filter }) {
  if (Object.keys(filter).length > 0) {
    return html`<${Empty} title="No dead letter matches">
      <a href=${links.groups()}>Show all groups</a>
    <//>`;
  }
  if (summary?.has_hidden) return html`<${Empty} title="No dead letters that you can see" />`;
  if (!summary || !isComplete(summary)) {
    return html`<${Empty} title="The host knows no dead letters">There may still be some.<//>`;
  }
  return html`<${Empty} title="No dead letters">
    Messages appear here if a handler rejects them, or if they run out of retries.
  <//>`;
}
