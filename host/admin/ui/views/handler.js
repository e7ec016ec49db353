// One handler: its versions, errors, logs and usage.

import { useContext } from "preact/hooks";
import { withQuery } from "../lib/api.js";
import { handlersOf, tenantOf } from "../lib/bindings.js";
import { html } from "../lib/html.js";
import { hasPlans } from "../lib/plans.js";
import { usePoll } from "../lib/poll.js";
import { links } from "../lib/router.js";
import { Caller } from "../lib/session.js";
import {
  Card,
  Count,
  Empty,
  Loaded,
  Notice,
  PageHeader,
  Text,
  Time,
  Version,
} from "../parts/basics.js";
import { Table } from "../parts/table.js";
import { HandlerState } from "./handlers.js";
import { Logs } from "./logs.js";
import { Subscriptions } from "./subscriptions.js";
import { Usage } from "./usage.js";
import { Versions } from "./versions.js";

const REQUEST_COLUMNS = [
  {
    title: "Failure",
    kind: "main long",
    cell: (it) => html`<${Text} value=${it.detail} max=${600} />`,
  },
  { title: "Times", kind: "number", cell: (it) => html`<${Count} value=${it.times} />` },
  { title: "Last", cell: (it) => html`<${Time} value=${it.at} />` },
];

export function Handler({ name, status: hostStatus }) {
  // The operator's status lacks the tenants on plans that the host hasn't loaded.
  const tenant = tenantOf(name);
  const isOperator = !useContext(Caller).tenant;
  const own = usePoll(isOperator ? withQuery("status", { tenant }) : null);
  const isMissing = own.error?.status === 404;
  const status = (!isMissing && own.data) || hostStatus;

  const handler = status.handlers.find((it) => it.name === name);
  const isUnknown = !handler && (!isOperator || isMissing || Boolean(own.data));
  const parents =
    hasPlans(hostStatus) && handler
      ? [
          ["Tenants", links.tenants()],
          [tenant, links.tenant(tenant)],
        ]
      : [["Handlers", links.handlers]];
  const heading = html`<${Text} value=${name} max=${140} />`;

  return html`
    <${PageHeader}
      title=${isUnknown ? "Unknown handler" : name}
      heading=${heading}
      parents=${parents}
      subtitle=${handler && html`<${Subtitle} handler=${handler} />`}
    >
      ${
        handler &&
        html`<a class="button" href=${links.groups({ handler: name })}>Show dead letters</a>`
      }
    <//>
    ${
      handler
        ? html`<${Content} handler=${handler} status=${status} />`
        : isUnknown
          ? html`<div class="card">
              <${Empty} title="Unknown handler">
                This host doesn't have it, or your token can't see it.
              <//>
            </div>`
          : html`<${Loaded} result=${own} what="the handler" />`
    }
  `;
}

function Subtitle({ handler }) {
  const { digest, compiling } = handler;

  return html`
    <${HandlerState} handler=${handler} />
    ${digest && html` Version <${Version} digest=${digest} />`}
    ${compiling && html` · compiling <${Version} digest=${compiling} />`}
  `;
}

function Content({ handler, status }) {
  const { name, component, problem, canary_error, failed_requests } = handler;
  const subscriptions = status.subscriptions.filter((it) => handlersOf(it).includes(name));

  return html`
    ${problem && html`<${Notice} level="error"><${Text} value=${problem} /><//>`}
    ${
      canary_error &&
      html`<${Notice} level="warning">
        <strong>The canary was rolled back:</strong> <${Text} value=${canary_error} />
      <//>`
    }
    ${
      component
        ? html`<${Notice}>
            This handler runs the file <code><${Text} value=${component} /></code>, so it has no
            history. To deploy or roll back, the operator replaces that file.
          <//>`
        : html`<${Versions} name=${name} />`
    }
    ${subscriptions.length > 0 && html`<${Subscriptions} subscriptions=${subscriptions} />`}
    ${failed_requests && html`<${FailedRequests} requests=${failed_requests} />`}
    <${Logs} handler=${handler} />
    <${Usage} name=${name} isShared=${status.hosts?.length > 1} />
  `;
}

function FailedRequests({ requests }) {
  return html`<${Card} title="Failed requests and background work">
    <${Table}
      label="Failed requests and background work"
      columns=${REQUEST_COLUMNS}
      rows=${requests}
      rowKey=${(it) => it.detail}
    />
  <//>`;
}
