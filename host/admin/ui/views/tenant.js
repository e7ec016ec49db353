// One tenant: what needs attention, its subscriptions and its handlers.

import { path, withQuery } from "../lib/api.js";
import { count } from "../lib/format.js";
import { html } from "../lib/html.js";
import { SLOW_MS, usePoll } from "../lib/poll.js";
import { links } from "../lib/router.js";
import { Card, Empty, Loaded, PageHeader, Text } from "../parts/basics.js";
import { usePages } from "../parts/table.js";
import { HandlerTable } from "./handlers.js";
import { Attention } from "./overview.js";
import { Subscriptions } from "./subscriptions.js";
import { TenantState } from "./tenants.js";

export function Tenant({ name }) {
  const options = { intervalMs: SLOW_MS };
  const tenant = usePoll(path`v1/tenants/${name}`, options);
  const address = withQuery("status", { tenant: name, attention: true });
  const status = usePoll(address, options);
  const isUnknown = tenant.error?.status === 404;

  return html`
    <${PageHeader}
      title=${isUnknown ? "Unknown tenant" : name}
      heading=${html`<${Text} value=${name} max=${140} />`}
      parents=${[["Tenants", links.tenants()]]}
      subtitle=${tenant.data && !isUnknown && html`<${Subtitle} tenant=${tenant.data} />`}
    />
    ${
      isUnknown
        ? html`<div class="card">
            <${Empty} title="Unknown tenant">
              This host doesn't have it, or your token can't see it.
            <//>
          </div>`
        : html`<${Loaded} result=${status} what="the tenant">
            ${(data) => html`<${Content} ...${data} />`}
          <//>`
    }
  `;
}

function Subtitle({ tenant }) {
  const { plan, backlog } = tenant;

  return html`
    <${TenantState} tenant=${tenant} />
    ${plan && html` Plan <${Text} value=${plan} /> · ${count(backlog, "message")} in its backlog`}
  `;
}

function Content({ attention, subscriptions, handlers }) {
  const { rows, pager } = usePages(handlers, "handlers");

  return html`
    ${attention.length > 0 && html`<${Attention} items=${attention} />`}
    <${Subscriptions} subscriptions=${subscriptions} />
    ${rows.length > 0 && html`<${Card} title="Handlers"><${HandlerTable} rows=${rows} />${pager}<//>`}
  `;
}
