// One dead letter: why it failed, its headers, and its exact body.

import { useMemo, useRef, useState } from "preact/hooks";
import { path } from "../lib/api.js";
import { bodyBytes, download, hexDump, indentJson, isJson } from "../lib/bytes.js";
import { deadLetterCommand } from "../lib/commands.js";
import { characterStart, number, size } from "../lib/format.js";
import { html } from "../lib/html.js";
import { usePoll } from "../lib/poll.js";
import { links } from "../lib/router.js";
import {
  Button,
  Card,
  Command,
  DetailList,
  Empty,
  HandlerLink,
  Loaded,
  PageHeader,
  RoleNote,
  Text,
  Time,
  Version,
} from "../parts/basics.js";
import { Pager, usePages } from "../parts/table.js";
import { ActionButtons } from "./selection.js";

/** A body is shown in parts of this many characters or bytes, so that it can't freeze the tab. */
const PART_LENGTH = 16 * 1024;

const MAX_JSON_BYTES = 1024 * 1024;

/**
 * The host adds these headers when it rejects a message. The list of headers omits them, because
 * the card "Details" already shows what they say.
 */
const METADATA = [
  "originalTopic",
  "originalMessageType",
  "originalMessageId",
  "originalTimestamp",
  "rejectionReason",
  "rejectionCause",
  "rejectionMessage",
  "rejectionTimestamp",
  "rejectedBy",
  "deliveryCount",
  "redriveCount",
  "firstRejection",
];

export function DeadLetter({ id, filter, jobs, onAction }) {
  // Request only what looks like an id. A value such as `summary` or `..` would reach another path
  // of the API.
  const isId = /^[\da-f-]+$/.test(id);

  // The audit log records each read of a body, so this doesn't poll.
  const result = usePoll(isId ? path`v1/dead-letters/${id}` : null, { intervalMs: null });
  const isGone = !isId || result.error?.status === 404;
  const letter = !isGone && result.data;

  const parents = [["Dead letters", links.groups()]];
  if (Object.keys(filter).length > 0) {
    parents.push([filter.group ? "Group" : "List", links.list(filter)]);
  }
  const heading = html`Dead letter <code><${Text} value=${id} max=${64} /></code>`;

  return html`
    <${PageHeader} title="Dead letter" heading=${heading} parents=${parents}>
      ${
        letter &&
        html`<${Actions} letter=${letter} isMissing=${filter.missing} onAction=${onAction} />`
      }
    <//>
    <${RoleNote} needs="operate" action="Correcting, redriving and discarding" />
    ${jobs}
    ${
      isGone
        ? html`<div class="card">
            <${Empty} title="The host doesn't know this dead letter">
              ${"It may have been redriven or discarded. "}
              <a href=${parents.at(-1)[1]}>Show the others</a>
            <//>
          </div>`
        : html`<${Loaded} result=${result} what="the dead letter">
            ${(data) => html`<${Content} ...${data} />`}
          <//>`
    }
  `;
}

function Actions({ letter: { entry, message }, isMissing, onAction }) {
  const filter = { ids: [entry.id], ...(isMissing && { missing: true }) };
  // The edited body outlasts the dialog, because the corrected message may fail again.
  const draft = useRef(message.body);
  const correct = () => onAction({ name: "correct", message, draft, filter });

  return html`
    <${Button} needs="operate" onClick=${correct}>Correct<//>
    <${ActionButtons} filter=${filter} onAction=${onAction} />
  `;
}

function Content({ entry, message, diagnosis }) {
  const errors = [
    ["Error", entry.error || "The message has no error text."],
    ["Error of the last redrive", entry.redrive_error],
    ["First error", entry.first_error],
  ];
  const error = ([title, text]) =>
    text &&
    html`<${Card} title=${title}>
      <pre class="error-text"><${Text} value=${text} max=${PART_LENGTH} /></pre>
    <//>`;

  return html`<div class="columns">
    <div class="stack">
      ${errors.map(error)}
      <${Lines} title="Stack trace" lines=${diagnosis?.stack} />
      <${Lines} title="Failed requests" lines=${diagnosis?.failed_requests} />
      <${Lines} title="Last log lines" lines=${diagnosis?.logs} />
      <${Body} id=${entry.id} message=${message} />
      <${Headers} headers=${message.headers} />
    </div>
    <${Details} entry=${entry} message=${message} />
  </div>`;
}

function Lines({ title, lines = [] }) {
  if (lines.length === 0) return null;

  return html`<${Card} title=${title}>
    <pre class="lines"><${Text} value=${lines.join("\n")} max=${PART_LENGTH} /></pre>
  <//>`;
}

function Details({ entry, message }) {
  const rows = [
    ["Subscription", entry.subscription],
    ["Handler", entry.handler && html`<${HandlerLink} name=${entry.handler} />`],
    ["Version", entry.version && html`<${Version} digest=${entry.version} />`],
    ["Rejected", html`<${Time} value=${entry.rejected_at} />`],
    ["Reason", entry.reason],
    ["Deliveries", entry.deliveries],
    ["Redrives", entry.redrives],
    ["Destination", entry.destination],
    ["Moved from", entry.moved_from],
    ["Message id", html`<code><${Text} value=${entry.message_id} /></code>`],
    ["Ordering key", entry.ordering_key],
    ["Content type", message.content_type],
  ];

  return html`<${Card} title="Details">
    <${DetailList} rows=${rows} />
    <div class="card-footer">
      <${Command} text=${deadLetterCommand("show", { ids: [entry.id] })} />
    </div>
  <//>`;
}

function Headers({ headers }) {
  const pairs = Array.isArray(headers) ? headers : Object.entries(headers);
  const { rows, pager } = usePages(
    pairs.filter(([name]) => !METADATA.includes(name)),
    "headers",
  );

  return html`<${Card} title="Headers">
    ${rows.length > 0 && html`<${DetailList} kind="facts headers" rows=${rows} />`}
    ${rows.length === 0 && html`<p class="empty">The sender set no headers.</p>`}
    ${pager}
  <//>`;
}

function Body({ id, message }) {
  const bytes = useMemo(() => bodyBytes(message), [message]);
  const formats = useMemo(() => availableFormats(message, bytes), [message]);
  const [format, setFormat] = useState(formats[0]);

  const choice = (name) =>
    html`<button type="button" aria-pressed=${name === format} onClick=${() => setFormat(name)}>
      ${name}
    </button>`;
  const tools = html`
    <span class="muted">${size(bytes.length)}</span>
    <div class="segments" role="group" aria-label="Format">${formats.map(choice)}</div>
    <${Button} kind="small" onClick=${() => download(`${id}.bin`, [bytes])}>Download<//>
  `;

  return html`<${Card} title="Body" tools=${tools}>
    ${
      bytes.length > 0
        ? html`<${BodyParts} key=${format} format=${format} text=${message.body} bytes=${bytes} />`
        : html`<p class="empty">The body is empty.</p>`
    }
  <//>`;
}

function availableFormats({ body }, bytes) {
  if (body == null) return ["Hex"];
  return bytes.length <= MAX_JSON_BYTES && isJson(body) ? ["Text", "JSON", "Hex"] : ["Text", "Hex"];
}

function BodyParts({ format, text, bytes }) {
  const [part, setPart] = useState(0);
  const whole = useMemo(
    () => (format === "Hex" ? bytes : format === "JSON" ? indentJson(text) : text),
    [bytes],
  );
  const parts = Math.ceil(whole.length / PART_LENGTH);

  const [start, end] = [part * PART_LENGTH, (part + 1) * PART_LENGTH];
  const shown =
    format === "Hex"
      ? hexDump(bytes, start, end)
      : whole.slice(characterStart(whole, start), characterStart(whole, end));

  return html`
    <pre
      class="body ${format.toLowerCase()}"
      tabindex="0"
      role="group"
      aria-label="Content of the body"
    >
      <${Text} value=${shown} max=${Infinity} />
    </pre>
    <${Pager}
      label="the body"
      text="Part ${number(part + 1)} of ${number(parts)}"
      onPrevious=${part > 0 && (() => setPart(part - 1))}
      onNext=${part + 1 < parts && (() => setPart(part + 1))}
    />
  `;
}
