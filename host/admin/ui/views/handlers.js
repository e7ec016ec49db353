// The list of handlers.

import { isUndeployed } from "../lib/status.js";
import { html } from "../lib/html.js";
import { hasPlans } from "../lib/plans.js";
import { links } from "../lib/router.js";
import {
  Badge,
  Empty,
  HandlerLink,
  PageHeader,
  Search,
  Text,
  Time,
  Version,
} from "../parts/basics.js";
import { Table, useSearch } from "../parts/table.js";

const COLUMNS = [
  { title: "Handler", kind: "main", cell: ({ name }) => html`<${HandlerLink} name=${name} />` },
  { title: "State", cell: (handler) => html`<${HandlerState} handler=${handler} />` },
  {
    title: "Version",
    cell: ({ digest }) => (digest ? html`<${Version} digest=${digest} />` : "–"),
  },
  { title: "Problem or last error", kind: "long", cell: (it) => html`<${LastProblem} ...${it} />` },
];

export function Handlers({ status }) {
  const { handlers } = status;
  const urgency = (it) => (it.problem ? 2 : it.canary_error || it.canary ? 1 : 0);
  const sorted = handlers.toSorted((a, b) => urgency(b) - urgency(a));
  const { rows, pager, search } = useSearch(sorted, "handlers", (it) => [it.name, it.digest]);

  return html`
    <${PageHeader} title="Handlers">${handlers.length > 0 && html`<${Search} ...${search} />`}<//>
    <div class="card">
      ${
        rows.length > 0
          ? html`<${HandlerTable} rows=${rows} />`
          : handlers.length > 0 || hasPlans(status)
            ? html`<${Empty} title="No handler matches" />`
            : html`<${Empty} title="No handlers">
                The operator adds them to the configuration file.
              <//>`
      }
      ${pager}
      ${
        hasPlans(status) &&
        html`<p class="card-footer note">
          A tenant on a plan appears here only while this host has loaded it.
          ${" "}<a href=${links.tenants()}>Find any tenant</a>
        </p>`
      }
    </div>
  `;
}

export function HandlerTable({ rows }) {
  return html`<${Table} label="Handlers" columns=${COLUMNS} rows=${rows} rowKey=${(it) => it.name} />`;
}

export function HandlerState({ handler }) {
  const [level, text] = describeState(handler);
  return html`<${Badge} level=${level}>${text}<//>`;
}

function describeState(handler) {
  if (handler.problem) return ["error", "has a problem"];
  if (handler.compiling) return ["info", "compiling"];
  if (handler.canary) return ["info", `canary at ${handler.canary.percent}%`];
  if (handler.canary_error) return ["warning", "canary rolled back"];
  return isUndeployed(handler) ? ["warning", "no version yet"] : ["info", "loaded"];
}

function LastProblem({ problem, canary_error, last_error }) {
  const text = problem ?? canary_error;
  if (text) return html`<${Text} value=${text} max=${200} />`;
  if (!last_error) return html`<span class="muted">none</span>`;

  return html`<${Text} value=${last_error.detail} max=${200} />
    <div class="secondary"><${Time} value=${last_error.at} /></div>`;
}
