// The operator's list of tenants. The host searches and pages it, because it may be very long. A
// request that names a tenant on a plan loads that tenant, so a row must not send one.

import { useEffect, useState } from "preact/hooks";
import { withQuery } from "../lib/api.js";
import { number } from "../lib/format.js";
import { html } from "../lib/html.js";
import { SLOW_MS, TYPING_PAUSE_MS, usePoll } from "../lib/poll.js";
import { usePosition } from "../lib/position.js";
import { links } from "../lib/router.js";
import { Badge, Card, Count, Empty, Loaded, PageHeader, Search, Text } from "../parts/basics.js";
import { Pager, Table } from "../parts/table.js";

const PAGE_SIZE = 25;
const ATTENTION_PAGE_SIZE = 10;
/** The conditions in which a subscription is healthy. */
const DELIBERATE = ["paused", "held", "over-limit", "undeployed"];

export function Tenants({ query }) {
  const search = query.get("search") ?? "";
  const [text, setText] = useState(search);

  useEffect(() => setText(search), [search]);
  useEffect(() => {
    if (text === search) return;

    const timer = setTimeout(() => location.replace(links.tenants(text)), TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [text, search]);

  return html`
    <${PageHeader} title="Tenants">
      <${Search} label="Search tenants" value=${text} onInput=${setText} />
    <//>
    <${Lists} key=${search} search=${search.trim()} />
  `;
}

function Lists({ search }) {
  const urgent = useTenants({ search, attention: true, limit: ATTENTION_PAGE_SIZE });
  const all = useTenants({ search, limit: PAGE_SIZE });

  return html`
    <${UrgentTenants} list=${urgent} />
    <${Card} title="All tenants">
      <${List} label="All tenants" list=${all} empty=${search ? "No tenant matches" : "No tenants"} />
    <//>
  `;
}

/**
 * Polls one page of tenants. The API pages only forwards, so this remembers the cursor of each
 * earlier page. Null requests nothing.
 */
export function useTenants(parameters) {
  const [cursors, setCursors] = usePosition(`tenants ${JSON.stringify(parameters)}`, []);
  const address = parameters && withQuery("v1/tenants", { ...parameters, after: cursors.at(-1) });
  const page = usePoll(address, { intervalMs: SLOW_MS });
  const { tenants = [], next } = page.data ?? {};

  return {
    page,
    hasAny: tenants.length > 0 || cursors.length > 0,
    pager: {
      text: `Page ${number(cursors.length + 1)}`,
      onPrevious: cursors.length > 0 && (() => setCursors(cursors.slice(0, -1))),
      onNext: next && (() => setCursors([...cursors, next])),
    },
  };
}

export function UrgentTenants({ list }) {
  if (!list.hasAny && !list.page.error) return null;

  const label = "Tenants that need attention";
  return html`<${Card} title=${label}>
    <${List} label=${label} list=${list} empty="No more tenants" isUrgent />
  <//>`;
}

function List({ label, list: { page, pager }, empty, isUrgent }) {
  const link = ({ name }) =>
    html`<a href=${links.tenant(name)}><${Text} value=${name} max=${140} /></a>`;
  const columns = [
    { title: "Tenant", kind: "main", cell: link },
    { title: "State", cell: (it) => html`<${TenantState} tenant=${it} isUrgent=${isUrgent} />` },
    { title: "Plan", cell: ({ plan }) => (plan ? html`<${Text} value=${plan} />` : "–") },
    { title: "Backlog", kind: "number", cell: (it) => html`<${Count} value=${it.backlog} />` },
  ];
  const show = ({ tenants }) =>
    tenants.length > 0
      ? html`<${Table} label=${label} columns=${columns} rows=${tenants} rowKey=${(it) => it.name} />`
      : html`<${Empty} title=${empty} />`;

  return html`
    <${Loaded} result=${page} what="the tenants">${show}<//>
    <${Pager} label=${label.toLowerCase()} ...${pager} />
  `;
}

export function TenantState({ tenant, isUrgent }) {
  const [level, text] = describeState(tenant, isUrgent);
  return html`<${Badge} level=${level}>${text}<//>`;
}

function describeState({ state, condition, is_paused, problems, waits_for }, isUrgent) {
  if (state !== "active") return ["warning", state];
  if (problems > 0) return ["error", "has a problem"];
  if (condition) return [DELIBERATE.includes(condition) ? "warning" : "error", condition];
  if (is_paused) return ["warning", "paused"];
  if (waits_for) return ["warning", `waits for ${waits_for.replace("-", " ")}`];
  // The host doesn't know why the messages of an unloaded tenant wait.
  return isUrgent ? ["warning", "messages wait"] : ["info", "active"];
}
