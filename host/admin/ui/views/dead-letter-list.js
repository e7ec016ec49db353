// The dead letters of a group or a filter, one page at a time.

import { useState } from "preact/hooks";
import { deadLetters, number } from "../lib/format.js";
import { html } from "../lib/html.js";
import { usePosition } from "../lib/position.js";
import { links } from "../lib/router.js";
import { Count, Loaded, Notice, PageHeader, RoleNote, Text, Time } from "../parts/basics.js";
import { Pager, Table } from "../parts/table.js";
import { NoDeadLetters, Owner } from "./groups.js";
import { ActionButtons, Filters, IndexNotices, useFiltered } from "./selection.js";

const PAGE_SIZE = 50;

const HANDLER_COLUMN = {
  title: "Handler",
  kind: "name",
  cell: (it) => html`<${Owner} ...${it} />`,
};

export function DeadLetterList({ filter, status, jobs, onAction }) {
  const summary = useFiltered("v1/dead-letters/summary", filter);
  const { total, groups = [] } = summary.data ?? {};
  const group = filter.group && groups[0];

  const title = filter.group ? "Group of dead letters" : "List of dead letters";
  const heading = group?.cause ? html`<${Text} value=${group.cause} max=${200} />` : title;
  const subtitle = group && html`${deadLetters(total)} · <${Owner} ...${group} />`;
  const parents = [["Dead letters", links.groups({ ...filter, group: null })]];

  return html`
    <${PageHeader} title=${title} heading=${heading} parents=${parents} subtitle=${subtitle}>
      ${total > 0 && html`<${ActionButtons} scope="all" filter=${filter} onAction=${onAction} />`}
    <//>
    <${RoleNote} needs="operate" action="Scanning, redriving and discarding" />
    ${jobs}
    <${IndexNotices} summary=${summary.data} filter=${filter} onAction=${onAction} />
    <section class="card" aria-label="List">
      <${Filters} filter=${filter} link=${links.list} status=${status} />
      <${Pages}
        key=${links.list(filter)}
        filter=${filter}
        summary=${summary.data}
        onAction=${onAction}
      />
    </section>
  `;
}

/** The API pages only forwards, so this remembers the cursor of each earlier page. */
function Pages({ filter, summary, onAction }) {
  const [cursors, setCursors] = usePosition(links.list(filter), []);
  const page = useFiltered("v1/dead-letters", filter, { limit: PAGE_SIZE, after: cursors.at(-1) });
  const { entries = [], next } = page.data ?? {};

  const start = cursors.length * PAGE_SIZE;
  const range = `${number(start + 1)}–${number(start + entries.length)}`;
  const position = entries.length > 0 && summary ? `${range} of ${number(summary.total)}` : "";

  const show = ({ entries, withheld, body_starts }) => html`
    <${Omitted} entries=${entries} withheld=${withheld} />
    ${
      entries.length > 0
        ? html`<${Entries} entries=${entries} bodies=${body_starts} filter=${filter} onAction=${onAction} />`
        : cursors.length > 0
          ? html`<p class="empty">The dead letters of this page are gone.</p>`
          : html`<${NoDeadLetters} summary=${summary} filter=${filter} />`
    }
  `;

  return html`
    <${Loaded} result=${page} what="the dead letters">${show}<//>
    <${Pager}
      label="dead letters"
      text=${position}
      onPrevious=${cursors.length > 0 && (() => setCursors(cursors.slice(0, -1)))}
      onNext=${next && (() => setCursors([...cursors, next]))}
    />
  `;
}

/**
 * A notice about the dead letters that the host has left off the page. The host omits a dead letter
 * if its sender may have forged the name of its subscription or handler.
 */
function Omitted({ entries, withheld }) {
  // `withheld` has the dead letters that can't be exported. Some of those are still on the page:
  // the host only had no room to keep their messages.
  const omitted = Object.entries(withheld).filter(([id]) => entries.every((it) => it.id !== id));
  if (omitted.length === 0) return null;

  const [[id, reason]] = omitted;
  return html`<${Notice} level="warning">
    <${Text} value="This page omits ${deadLetters(omitted.length)}, such as ${id}: ${reason}" />
  <//>`;
}

function Entries({ entries, bodies, filter, onAction }) {
  const [checked, setChecked] = useState([]);

  // Only visible rows count, so an action never includes one that has left the page.
  const ids = entries.map((entry) => entry.id).filter((id) => checked.includes(id));

  const isAll = ids.length === entries.length;
  const toggleAll = () => setChecked(isAll ? [] : entries.map((entry) => entry.id));
  const toggle = (id) =>
    setChecked(ids.includes(id) ? ids.filter((it) => it !== id) : [...ids, id]);
  const checkbox = ({ id }) =>
    html`<input
      type="checkbox"
      aria-label="Select ${id}"
      checked=${ids.includes(id)}
      onChange=${() => toggle(id)}
    />`;

  const columns = [
    { title: "Selected", kind: "control check", cell: checkbox },
    {
      title: "Id",
      kind: "main id",
      cell: ({ id }) => html`<a href=${links.deadLetter(id, filter)}><code>${id}</code></a>`,
    },
    { title: "Rejected", cell: (entry) => html`<${Time} value=${entry.rejected_at} />` },
    // A group has one handler, which its heading names.
    ...(filter.group ? [] : [HANDLER_COLUMN]),
    {
      title: "Redrives",
      kind: "number",
      cell: (entry) => html`<${Count} value=${entry.redrives} />`,
    },
    {
      title: "Body",
      kind: "long",
      cell: ({ id }) => html`<code><${Text} value=${bodies[id] ?? ""} max=${80} /></code>`,
    },
    {
      title: "Error",
      kind: "long",
      cell: (entry) => html`<${Text} value=${entry.error} max=${160} />`,
    },
  ];

  return html`
    <div class="selection">
      <label class="grow">
        <input
          type="checkbox"
          checked=${isAll}
          indeterminate=${ids.length > 0 && !isAll}
          onChange=${toggleAll}
        />
        Select this page
      </label>
      ${
        ids.length > 0 &&
        html`<div class="actions">
          <${ActionButtons}
            scope="${ids.length} selected"
            filter=${{ ...filter, ids }}
            onAction=${onAction}
          />
        </div>`
      }
    </div>
    <${Table}
      label="Dead letters"
      columns=${columns}
      rows=${entries}
      rowKey=${(entry) => entry.id}
    />
  `;
}
