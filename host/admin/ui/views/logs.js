// A handler's last errors and its live logs, from all hosts.

import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { get, handlerPath, withQuery } from "../lib/api.js";
import { command } from "../lib/commands.js";
import { count, shortDigest } from "../lib/format.js";
import { html } from "../lib/html.js";
import { usePoll } from "../lib/poll.js";
import {
  Button,
  Card,
  Command,
  Count,
  Empty,
  Loaded,
  Search,
  Text,
  Time,
} from "../parts/basics.js";
import { Table } from "../parts/table.js";

/** The page keeps as many log lines as the host does. */
const MAX_LINES = 1_000;

const MAX_SHOWN_LINES = 200;
const MAX_LINE_LENGTH = 2_000;
const MAX_ERRORS = 5;

const ERROR_COLUMNS = [
  {
    title: "Error",
    kind: "main long",
    cell: (it) => html`<${Text} value=${it.detail} max=${600} />`,
  },
  { title: "Fault", cell: (it) => html`<${Text} value=${it.fault} />` },
  { title: "Times", kind: "number", cell: (it) => html`<${Count} value=${it.times} />` },
  { title: "Last", cell: (it) => html`<${Time} value=${it.at} />` },
];

export function Logs({ handler: { name, last_error } }) {
  const address = `${handlerPath(name)}/logs`;
  const log = usePoll(address, {
    load: (signal, previous) => loadLines(address, signal, previous),
  });
  const errors = lastErrors(log.data?.lines ?? [], last_error);

  return html`
    ${
      errors.length > 0 &&
      html`<${Card} title="Last errors">
        <${Table}
          label="Last errors"
          columns=${ERROR_COLUMNS}
          rows=${errors}
          rowKey=${(it) => it.detail}
        />
      <//>`
    }
    <${LiveLog} name=${name} log=${log} />
  `;
}

async function loadLines(address, signal, previous = { lines: [], total: 0 }) {
  const page = await get(withQuery(address, { after: previous.next }), signal);
  if (page.lines.length === 0) return { ...previous, next: page.next };

  const text = `${count(page.skipped, "line")} skipped: too many to show`;
  const gap = page.skipped > 0 ? [{ at: page.lines[0].at, level: "warn", text }] : [];
  const added = [...gap, ...page.lines].map((line, index) => ({
    ...line,
    key: previous.total + index,
  }));

  const lines = [...previous.lines, ...added].slice(-MAX_LINES);
  return { lines, next: page.next, total: previous.total + added.length };
}

/**
 * The faults in the log, newest first. `lastError` comes from the host's status. It replaces the
 * log's entry for the same error, unless the log has counted more occurrences.
 */
function lastErrors(lines, lastError) {
  const errors = new Map();
  for (const { fault, text, at } of lines.filter((line) => line.fault)) {
    errors.set(text, { fault, detail: text, at, times: (errors.get(text)?.times ?? 0) + 1 });
  }

  if (lastError && !(errors.get(lastError.detail)?.times > lastError.times)) {
    errors.set(lastError.detail, lastError);
  }
  return [...errors.values()].sort((a, b) => b.at.localeCompare(a.at)).slice(0, MAX_ERRORS);
}

function LiveLog({ name, log }) {
  const [query, setQuery] = useState("");
  const [frozen, setFrozen] = useState(null);
  const toggle = () => setFrozen(frozen ? null : log.data?.lines);

  const tools = html`
    <${Search} label="Search logs" value=${query} onInput=${setQuery} />
    <${Button} kind="small" onClick=${toggle}>${frozen ? "Follow" : "Stop following"}<//>
  `;

  return html`<${Card} title="Logs" tools=${tools}>
    <${Loaded} result=${log} what="the logs">
      ${({ lines }) => html`<${Lines} lines=${frozen ?? lines} query=${query} />`}
    <//>
    <div class="card-footer">
      <${Command} text=${command("logs", { handler: name, follow: true })} />
    </div>
  <//>`;
}

function Lines({ lines, query }) {
  const element = useRef();
  const isAtEnd = useRef(true);

  const rows = useMemo(() => {
    const wanted = query.toLowerCase();
    const matches = ({ level, text, version, message_id, host }) =>
      [level, text, version, message_id, host].some((it) => it?.toLowerCase().includes(wanted));
    return lines
      .filter(matches)
      .slice(-MAX_SHOWN_LINES)
      .map((it) => html`<${Line} key=${it.key} line=${it} />`);
  }, [lines, query]);

  // Scroll to new lines only if the view is at the end, so that it doesn't move while somebody
  // reads earlier lines.
  useLayoutEffect(() => {
    if (isAtEnd.current) element.current?.scrollTo(0, element.current.scrollHeight);
  }, [rows]);
  const onScroll = ({ target }) => {
    isAtEnd.current = target.scrollHeight - target.scrollTop - target.clientHeight < 8;
  };

  if (lines.length === 0) {
    return html`<${Empty} title="No lines yet">New ones take a second or two.<//>`;
  }
  if (rows.length === 0) return html`<${Empty} title="No line matches" />`;

  return html`<div
    class="log"
    ref=${element}
    onScroll=${onScroll}
    tabindex="0"
    role="log"
    aria-live="off"
    aria-label="Log lines"
  >
    ${
      rows.length === MAX_SHOWN_LINES &&
      html`<p class="muted">The search also finds earlier lines.</p>`
    }
    ${rows}
  </div>`;
}

function Line({
  line: { at, level, text, fault, context, version, message_id, host, backtrace = [] },
}) {
  const prefix = fault ? `handler failed (${fault}): ` : context ? `${context}: ` : "";
  const whole = [prefix + text, ...backtrace.map((frame) => `    ${frame}`)].join("\n");
  const origin = [host, message_id && `message ${message_id}`].filter(Boolean).join(", ");

  return html`<div class="line" data-level=${level} title=${origin}>
    <${Time} value=${at} />
    <span class="level">${level}</span>
    <span class="muted">${shortDigest(version ?? "")}</span>
    <span class="text"><${Text} value=${whole} max=${MAX_LINE_LENGTH} /></span>
  </div>`;
}
