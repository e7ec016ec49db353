// Answers "is everything all right, and if not, what do I do?"

import { useState } from "preact/hooks";
import { command, commandOf } from "../lib/commands.js";
import { capitalize, count, duration, number, rate, sum } from "../lib/format.js";
import { html } from "../lib/html.js";
import { hasPlans, isAllTenants, mainSubscriptions, ownItemsFirst } from "../lib/plans.js";
import { isFresh, SLOW_MS, useClock, usePoll } from "../lib/poll.js";
import { links } from "../lib/router.js";
import { queueWarnings, uncountedDestinations } from "../lib/status.js";
import {
  Badge,
  Button,
  Card,
  Command,
  Icon,
  Loaded,
  Text,
  useTitle,
  Version,
} from "../parts/basics.js";
import { ActivityChart } from "../parts/charts.js";
import { Table, usePages } from "../parts/table.js";
import { HiddenNotice } from "./selection.js";
import { PauseButton, Subscriptions, useActivity } from "./subscriptions.js";
import { UrgentTenants, useTenants } from "./tenants.js";

const FIRST_ITEMS = 5;
const MORE_ITEMS = 25;

const HOST_COLUMNS = [
  { title: "Host", kind: "main", cell: (host) => html`<${Text} value=${host.name} />` },
  { title: "State", cell: (host) => html`<${HostState} host=${host} />` },
  { title: "Version", cell: (host) => html`<${Text} value=${host.version} />` },
  {
    title: "Configuration",
    cell: (host) => html`<${Version} digest=${host.configuration_digest} />`,
  },
  { title: "Problems", kind: "long", cell: (host) => html`<${HostProblems} host=${host} />` },
];

export function Overview({ status, summary }) {
  const { subscriptions, workers, hosts = [] } = status.data;
  const activity = useActivity([]);
  const attention = usePoll("status?attention=true", { intervalMs: SLOW_MS });
  const uncounted = uncountedDestinations(summary.data);
  const warnings = queueWarnings(subscriptions);
  // The status lacks the tenants that no host has loaded, such as those that are paused.
  const withTenants = hasPlans(status.data);
  const tenants = useTenants(withTenants ? { attention: true, limit: FIRST_ITEMS } : null);
  const items = attention.data?.attention ?? [];

  const liveHosts = Math.max(1, hosts.filter((host) => !host.is_silent).length);
  // A message of a shared subscription is counted again in its tenant's subscription.
  const unshared = subscriptions.filter((it) => !isAllTenants(it.handler));
  const perSecond = sum(unshared.map((it) => it.messages_per_second));
  const now = html`<span class="muted">${count(liveHosts, "host")} · ${rate(perSecond)}</span>`;

  return html`
    <${Headline}
      total=${items.length}
      level=${items[0]?.level}
      hasUrgentTenants=${tenants.hasAny}
      sources=${[status, summary, attention, ...(withTenants ? [tenants.page] : [])]}
      isCertain=${uncounted.length === 0 && warnings.length === 0 && !summary.data?.has_hidden}
    />
    ${items.length === 0 && uncounted.length > 0 && html`<${Uncounted} names=${uncounted} />`}
    ${summary.data?.has_hidden && html`<${HiddenNotice} />`}
    ${workers?.warnings.map((text) => html`<${IsolationWarning} text=${text} />`)}
    ${items.length > 0 && html`<${Attention} items=${ownItemsFirst(items, status.data)} />`}
    <${UrgentTenants} list=${tenants} />
    <${Card} title="Last hour" tools=${now}>
      <${Loaded} result=${activity} what="the last hour">
        ${({ start, total }) => html`<${ActivityChart} start=${start} series=${total} />`}
      <//>
    <//>
    <${Subscriptions} subscriptions=${mainSubscriptions(status.data)} />
    ${warnings.length > 0 && html`<${QueueWarnings} warnings=${warnings} />`}
    ${hosts.length > 1 && html`<${Hosts} hosts=${hosts} />`}
  `;
}

function Headline({ total, level, hasUrgentTenants, sources, isCertain }) {
  useClock();
  const headline = decide(total, level, hasUrgentTenants, sources, isCertain);
  useTitle(total > 0 ? `(${number(total)}) Overview` : "Overview");

  return html`<div class="headline ${headline.level}" aria-live="polite">
    <${Icon} level=${headline.level} />
    <h1 tabindex="-1">${headline.text}</h1>
  </div>`;
}

/**
 * Chooses the headline's level and text. An empty list of problems is good news only if each of the
 * polled `sources` has answered recently.
 */
function decide(total, level, hasUrgentTenants, sources, isCertain) {
  if (total > 0) return { level, text: `${count(total, "thing needs", "things need")} attention` };
  if (hasUrgentTenants) return { level: "warning", text: "Some tenants need attention" };
  if (sources.every(isFresh)) {
    return { level: "ok", text: isCertain ? "Everything is all right" : "No known problems" };
  }

  const hasFailed = sources.some((source) => source.error);
  return { level: "unknown", text: hasFailed ? "The current state is unknown" : "Checking…" };
}

function Uncounted({ names }) {
  return html`<p class="muted">
    <${Text} value=${names.join(", ")} max=${140} /> didn't report a number of dead letters.
    ${" "}<a href=${links.groups()}>A scan finds any that the host doesn't know.</a>
  </p>`;
}

/**
 * A warning that handlers aren't fully confined. It doesn't count as needing attention, because the
 * operator may intend it, and it never goes away.
 */
function IsolationWarning({ text }) {
  return html`<p><${Text} value=${capitalize(text)} max=${300} />.</p>`;
}

export function Attention({ items }) {
  const [limit, setLimit] = useState(FIRST_ITEMS);
  const hidden = items.length - limit;

  return html`<section class="card" aria-label="Needs attention">
    <ul class="rows">
      ${items.slice(0, limit).map((item) => html`<${Item} key=${keyOf(item)} item=${item} />`)}
    </ul>
    ${
      hidden > 0 &&
      html`<div class="pager">
        <span class="grow muted">and ${number(hidden)} more</span>
        <${Button} kind="small" onClick=${() => setLimit(limit + MORE_ITEMS)}>Show more<//>
      </div>`
    }
  </section>`;
}

function keyOf({ kind, subject }) {
  return `${kind} ${subject}`;
}

function Item({ item }) {
  const { level, subject, text, detail } = item;
  return html`<li>
    <${Icon} level=${level} />
    <p class="grow">
      <strong><${Text} value=${subject} max=${140} /></strong> ${text}
      ${detail && html`: <span class="muted"><${Text} value=${detail} max=${300} /></span>`}
    </p>
    <${Action} item=${item} />
  </li>`;
}

/** A link or a button if the page can do the next step, and otherwise a command. */
function Action({ item: { kind, subscription: name, handler, group, command: words } }) {
  const link = (href, label) => html`<a class="button small" href=${href}>${label}</a>`;

  if (kind === "paused") {
    return html`<${PauseButton} subscription=${{ name, condition: kind }} />`;
  }
  if (kind === "dead-letters") {
    return link(group ? links.list({ group }) : links.groups({ handler }), "Show dead letters");
  }
  if (words.length > 0) return html`<${Command} text=${commandOf(words)} />`;
  if (handler && !isAllTenants(handler)) return link(links.handler(handler), "Show handler");
  return html`<${Command} text=${command("status", { subscription: name })} />`;
}

/**
 * Warnings about the settings of queues. They don't count as needing attention, because a queue's
 * owner may intend those settings.
 */
function QueueWarnings({ warnings }) {
  const { rows, pager } = usePages(warnings, "warnings");
  const row = (text) =>
    html`<li key=${text}>
      <${Icon} level="warning" />
      <p class="grow"><${Text} value=${text} max=${1000} /></p>
    </li>`;

  return html`<${Card} title="Warnings about queues">
    <ul class="rows">
      ${rows.map(row)}
    </ul>
    ${pager}
  <//>`;
}

function Hosts({ hosts }) {
  const { rows, pager } = usePages(hosts, "hosts");
  const rowKey = (host) => hosts.indexOf(host);

  return html`<${Card} title="Hosts">
    <${Table} label="Hosts" columns=${HOST_COLUMNS} rows=${rows} rowKey=${rowKey} />
    ${pager}
  <//>`;
}

function HostState({ host }) {
  if (host.is_silent) {
    return html`<${Badge} level="error">silent for ${duration(host.last_seen_seconds)}<//>`;
  }
  return html`<${Badge} level="ok">running<//>
    ${host.is_this_host && html` <span class="muted">this host</span>`}`;
}

function HostProblems({ host: { problems } }) {
  if (problems.length === 0) return html`<span class="muted">none</span>`;

  const line = ({ text }) => html`<p><${Text} value=${text} max=${300} /></p>`;
  const hidden = problems.length - FIRST_ITEMS;
  return html`
    ${problems.slice(0, FIRST_ITEMS).map(line)}
    ${hidden > 0 && html`<p class="muted">and ${number(hidden)} more</p>`}
  `;
}
