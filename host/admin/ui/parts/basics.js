// The small parts that all views use.

import { useEffect, useState } from "preact/hooks";
import { isAllHandlers, tenantOf } from "../lib/bindings.js";
import { escapeAll, INVISIBLE } from "../lib/bytes.js";
import { capitalize, dateTime, number, shortDigest, shorten } from "../lib/format.js";
import { html } from "../lib/html.js";
import { isAllTenants } from "../lib/plans.js";
import { links } from "../lib/router.js";
import { useDenial } from "../lib/session.js";

const ICONS = {
  ok: "M6 10.3l2.8 2.7L14 7.5",
  error: "M10 5.5v5.2M10 14.2v.1",
  warning: "M10 5.5v5.2M10 14.2v.1",
  info: "M10 9.3v5.2M10 5.8v.1",
  unknown: "M6 10h.1M10 10h.1M14 10h.1",
};

/** Untrusted text. Shows invisible characters, and keeps bidi text from reordering the page. */
export function Text({ value, max = 4_000 }) {
  const parts = shorten(value, max).split(INVISIBLE);
  const mark = (part) => html`<span class="escape">${escapeAll(part)}</span>`;
  return html`<bdi dir="ltr">${parts.map((part, index) => (index % 2 ? mark(part) : part))}</bdi>`;
}

export function Icon({ level }) {
  return html`<svg class="icon ${level}" viewBox="0 0 20 20" aria-hidden="true">
    <circle cx="10" cy="10" r="10" />
    <path d=${ICONS[level]} />
  </svg>`;
}

export function Badge({ level = "unknown", children }) {
  return html`<span class="badge ${level}">${children}</span>`;
}

/** A number that fades if it is 0 or unknown. */
export function Count({ value }) {
  if (value == null) return html`<span class="muted" title="Unknown">–</span>`;
  return html`<span class=${value === 0 ? "muted" : ""}>${number(value)}</span>`;
}

/** A time in the browser's time zone. The tooltip has UTC, as in the commands and logs. */
export function Time({ value }) {
  const time = Date.parse(value);
  const text = Number.isNaN(time) ? value : dateTime(time);
  return html`<time datetime=${value} title=${value}>${text}</time>`;
}

export function Version({ digest }) {
  return html`<code title=${digest}><${Text} value=${shortDigest(digest)} /></code>`;
}

export function HandlerLink({ name }) {
  if (isAllHandlers(name)) {
    return html`<span class="muted">no handler (<${Text} value=${tenantOf(name)} max=${140} />)</span>`;
  }
  if (isAllTenants(name)) {
    return html`<span class="muted"><${Text} value=${name} max=${140} /> (shared)</span>`;
  }
  return html`<a href=${links.handler(name)}><${Text} value=${name} max=${140} /></a>`;
}

/**
 * A button. It is disabled if the caller lacks the role in `needs`. A disabled button stays
 * focusable, so disabling it doesn't move the focus.
 *
 * A button that changes something ignores the second click of a double click. The first click may
 * have moved the page, so that the second hits another button.
 */
export function Button({
  kind = "",
  needs,
  isDisabled,
  onClick,
  label,
  hint,
  type = "button",
  children,
}) {
  const denial = useDenial(needs);
  const isOff = Boolean(denial || isDisabled);
  const isRepeat = (event) => event.detail > 1 && Boolean(needs || kind.includes("primary"));

  return html`<button
    type=${type}
    class="button ${kind}"
    aria-label=${label}
    aria-disabled=${isOff ? "true" : undefined}
    title=${denial ? `This ${denial}.` : hint}
    onClick=${(event) => (isOff || isRepeat(event) ? event.preventDefault() : onClick?.())}
  >${children}</button>`;
}

/** Says why buttons are disabled, because phones and keyboards get no tooltips. */
export function RoleNote({ needs, action }) {
  const denial = useDenial(needs);
  return denial && html`<p class="note">${action} ${denial}.</p>`;
}

export function Command({ text }) {
  const [isCopied, setCopied] = useState(false);
  const copy = () =>
    navigator.clipboard.writeText(text).then(
      () => setCopied(true),
      () => {},
    );
  useEffect(() => setCopied(false), [text]);

  // Browsers have a clipboard only with HTTPS or on loopback.
  return html`<div class="command">
    <code>${text}</code>
    ${
      navigator.clipboard &&
      html`<${Button} kind="quiet small" onClick=${copy}>${isCopied ? "Copied" : "Copy"}<//>`
    }
  </div>`;
}

export function Notice({ level = "info", action, children }) {
  return html`<div class="notice ${level}" role=${level === "error" ? "alert" : undefined}>
    <${Icon} level=${level} />
    <div class="grow">${children}</div>
    ${action}
  </div>`;
}

export function ErrorNotice({ error, title }) {
  if (!error) return null;

  const text = title ? `${title}: ${error.message}` : capitalize(error.message);
  return html`<${Notice} level="error"><${Text} value=${text} /><//>`;
}

export function Empty({ title, children }) {
  return html`<div class="empty">
    <strong>${title}</strong>${children && html`<p>${children}</p>`}
  </div>`;
}

/** Shows the error of a `usePoll` result, and calls its child with the data once there is some. */
export function Loaded({ result: { data, error }, what, children }) {
  // The banner already reports a lost connection.
  const shown = data && error?.status === 0 ? null : error;

  return html`
    <${ErrorNotice} error=${shown} title="Can't ${data ? "update" : "load"} ${what}" />
    ${data ? children(data) : !error && html`<p class="empty loading">Loading ${what}…</p>`}
  `;
}

/** The heading of a view. `parents` are `[label, href]` pairs. */
export function PageHeader({ title, heading = title, parents = [], subtitle, children }) {
  useTitle(title);

  return html`<div class="page-header">
    <div class="grow">
      ${
        parents.length > 0 &&
        html`<nav class="breadcrumbs" aria-label="Breadcrumbs">
          ${parents.map(([label, href]) => html`<a href=${href}>${label}</a>`)}
        </nav>`
      }
      <h1 tabindex="-1">${heading}</h1>
      ${subtitle && html`<p class="subtitle">${subtitle}</p>`}
    </div>
    <div class="actions">${children}</div>
  </div>`;
}

export function useTitle(title) {
  useEffect(() => {
    document.title = `${title} · Pumphouse`;
  }, [title]);
}

export function Card({ title, tools, children }) {
  return html`<section class="card" aria-label=${title}>
    <div class="card-header">
      <h2>${title}</h2>
      <div class="actions">${tools}</div>
    </div>
    ${children}
  </section>`;
}

/** `rows` are `[name, value]` pairs. Those without a value are left out. */
export function DetailList({ rows, kind = "facts" }) {
  const show = (value) => (typeof value === "string" ? html`<${Text} value=${value} />` : value);
  const fact = ([name, value]) => html`<div><dt>${show(name)}</dt><dd>${show(value)}</dd></div>`;
  const present = rows.filter(([, value]) => value != null && value !== false);

  return html`<dl class=${kind}>
    ${present.map(fact)}
  </dl>`;
}

export function Search({ label, value, onInput }) {
  return html`<input
    type="search"
    aria-label=${label}
    placeholder=${label}
    value=${value}
    onInput=${(event) => onInput(event.target.value)}
  />`;
}
