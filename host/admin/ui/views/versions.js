// A handler's history, its canary, and rollbacks.

import { useState } from "preact/hooks";
import { handlerPath, request } from "../lib/api.js";
import { command } from "../lib/commands.js";
import { count, duration, number, shortDigest } from "../lib/format.js";
import { html } from "../lib/html.js";
import { refresh, usePoll } from "../lib/poll.js";
import {
  Badge,
  Button,
  Card,
  Command,
  DetailList,
  Empty,
  ErrorNotice,
  Icon,
  Loaded,
  Notice,
  RoleNote,
  Text,
  Time,
  Version,
} from "../parts/basics.js";
import { Dialog } from "../parts/dialog.js";
import { Table, usePages } from "../parts/table.js";

/** The kinds of changes that make their version the active one. */
const ACTIVATIONS = ["deploy", "rollback", "canary-promoted"];

const ENTRIES_PER_PAGE = 10;
const SHORT_COMMIT_LENGTH = 7;

/** A rollback can take minutes, because the host may have to compile the version again. */
const ROLLBACK_TIMEOUT_MS = 600_000;

export function Versions({ name }) {
  const history = usePoll(`${handlerPath(name)}/versions`);
  const rollout = usePoll(`${handlerPath(name)}/rollout`);
  const [target, setTarget] = useState(null);
  const { desired, entries } = history.data ?? {};

  return html`
    ${
      desired?.canary &&
      html`<${Canary}
        desired=${desired}
        entries=${entries}
        counts=${rollout.data?.canary}
        onEnd=${() => setTarget(desired.active)}
      />`
    }
    <${Card} title="Versions" tools=${desired?.active && html`<${HostCount} rollout=${rollout} />`}>
      <${HostsBehind} rollout=${rollout.data} />
      <${Loaded} result=${history} what="the versions">
        ${(data) => html`<${History} name=${name} ...${data} onChoose=${setTarget} />`}
      <//>
    <//>
    ${
      target &&
      html`<${RollbackDialog}
        name=${name}
        digest=${target}
        history=${history.data}
        onClose=${() => setTarget(null)}
      />`
    }
  `;
}

function lastActivation(entries) {
  return entries.findLast((entry) => ACTIVATIONS.includes(entry.kind));
}

/** The latest entry of a version in the history. It has the version's current state. */
function latestEntry(entries, digest) {
  return entries.findLast((entry) => entry.digest === digest);
}

/**
 * The `label` of the button that activates a version, and maybe a `warning`. The label says "Roll
 * back" only if the version was active before, and wasn't rolled back.
 */
function describeAction(entries, digest) {
  const latest = latestEntry(entries, digest);
  const version = shortDigest(digest);
  if (latest.is_rolled_back) {
    const warning = latest.error
      ? `This version failed as a canary: ${latest.error}`
      : "This version was rolled back. Activating it may bring its problem back.";
    return { label: `Activate ${version} again`, warning };
  }
  const activation = lastActivation(entries.filter((entry) => entry.digest === digest));
  if (!activation || activation.is_rolled_back) {
    const warning = "This version was a canary, and was replaced before it was promoted.";
    return { label: `Activate ${version}`, warning };
  }
  return { label: `Roll back to ${version}` };
}

function Commit({ commit }) {
  const hash = html`<${Text} value=${commit.slice(0, SHORT_COMMIT_LENGTH)} />`;
  return html`Git commit <code title=${commit}>${hash}</code>
    ${commit.endsWith("-dirty") && html`<br /> with uncommitted changes`}`;
}

function HostCount({ rollout: { data, error } }) {
  if (!data || error) return error && html`<span class="muted">The rollout is unknown</span>`;

  const running = data.hosts.filter((host) => host.state === "running").length;
  const note = data.has_all_hosts ? "" : "; other hosts may be missing";
  return html`<span class="muted">
    Runs on ${running} of ${count(data.hosts.length, "host")}${note}
  </span>`;
}

function HostsBehind({ rollout }) {
  if (!rollout?.desired.active) return null;

  const behind = rollout.hosts.filter((host) => host.state !== "running");
  const lines = [
    ...behind.map(({ name, problem }) => `${name}: ${problem ?? "hasn't loaded it yet"}`),
    ...rollout.silent_hosts.map((name) => `${name} is silent, and may run an earlier version`),
  ];
  if (lines.length === 0) return null;

  return html`<${Notice} level=${behind.some((host) => host.state === "failed") ? "error" : "info"}>
    ${lines.map((line) => html`<p><${Text} value=${line} max=${300} /></p>`)}
  <//>`;
}

/** The entries and the changes of settings, newest first. Only an entry has a `digest`. */
function listChanges(entries, settings) {
  const changes = settings.map((it, index) => ({ ...it, key: `setting ${index}` }));
  const position = (it) => it.number ?? it.after_entry;
  return [...entries, ...changes].toSorted((a, b) => position(a) - position(b)).reverse();
}

function History({ name, desired, entries, setting_changes = [], onChoose }) {
  const changes = listChanges(entries, setting_changes);
  const { rows, pager } = usePages(changes, "versions", { pageSize: ENTRIES_PER_PAGE });
  if (changes.length === 0) {
    return html`<${Empty} title="No versions yet">Its messages wait for the first deployment.<//>
      <div class="card-footer"><${Command} text=${command("deploy", { handler: name })} /></div>`;
  }

  const badge = (entry) => {
    if (desired.active && entry === lastActivation(entries))
      return html`<${Badge} level="ok">active<//>`;
    if (desired.canary && entry.number === desired.number) {
      return html`<${Badge} level="info">canary<//>`;
    }
    if (entry.is_rolled_back) return html`<${Badge} level="error">rolled back<//>`;
    if (entry.kind === "canary-started" && entry === latestEntry(entries, entry.digest)) {
      return html`<${Badge} level="warning">not promoted<//>`;
    }
    return null;
  };
  const version = (entry) => html`<${Version} digest=${entry.digest} /> ${badge(entry)}
    ${entry.commit && html`<div class="secondary"><${Commit} commit=${entry.commit} /></div>`}`;
  const action = (entry) => {
    const isRunning = entry.digest === desired.active || entry.digest === desired.canary?.digest;
    if (isRunning || entry !== latestEntry(entries, entry.digest)) return null;

    const { label, warning } = describeAction(entries, entry.digest);
    return html`<${Button}
      kind=${warning ? "small danger" : "small"}
      needs="deploy"
      onClick=${() => onChoose(entry.digest)}
    >
      ${label}
    <//>`;
  };
  const setting = ({ name, is_set }) =>
    html`<${Text} value="setting ${name} ${is_set ? "set" : "unset"}" max=${200} />`;
  const change = ({
    kind,
    error,
    restored_settings: restored = [],
  }) => html`${kind.replaceAll("-", " ")}
    ${
      restored.length > 0 &&
      html`<div class="secondary"><${Text} value="restored ${restored.join(", ")}" max=${200} /></div>`
    }
    ${
      error &&
      html`<div class="secondary">
        <${Text} value=${error.split("\n")[0]} max=${200} />
      </div>`
    }`;

  const columns = [
    { title: "Version", kind: "main id", cell: (it) => it.digest && version(it) },
    { title: "Number", kind: "number", cell: (it) => it.number },
    { title: "Time", cell: (it) => html`<${Time} value=${it.at} />` },
    { title: "Author", kind: "name", cell: (it) => html`<${Text} value=${it.author} />` },
    { title: "Change", kind: "long", cell: (it) => (it.digest ? change(it) : setting(it)) },
    { title: "Action", kind: "control", cell: (it) => it.digest && action(it) },
  ];

  return html`
    <${Table} label="Versions" columns=${columns} rows=${rows} rowKey=${(it) => it.number ?? it.key} />
    ${pager}
    <div class="card-footer"><${RoleNote} needs="deploy" action="Changing the version" /></div>
  `;
}

function Canary({ desired: { active, canary }, entries, counts, onEnd }) {
  const { percent, min_messages, min_seconds } = canary.plan;
  const { succeeded = 0, failed = 0, inconclusive = 0, first_failure } = counts ?? {};
  const age = (Date.now() - Date.parse(canary.started_at)) / 1_000;
  const activation = lastActivation(entries);

  const stats = [
    ["handled", number(succeeded)],
    ["failed", number(failed)],
    ["inconclusive", number(inconclusive)],
  ];
  const handled = `${number(succeeded)} of ${count(min_messages, "message")}`;
  const goal = (text, value, max) =>
    html`<label class="goal">${text}<progress max=${max || 1} value=${max ? value : 1} /></label>`;
  const end = html`<${Button} kind="small" needs="deploy" onClick=${onEnd}>Abort canary<//>`;

  return html`<${Card} title="Canary" tools=${end}>
    <div class="comparison">
      <div class="stack tight">
        <h3>Active version <${Version} digest=${active} /></h3>
        <p>
          Gets ${100 - percent}% of the messages, and each one that the canary doesn't acknowledge.
        </p>
        ${
          activation &&
          html`<p class="muted">
            Since <${Time} value=${activation.at} />, by <${Text} value=${activation.author} />
          </p>`
        }
      </div>
      <div class="stack tight">
        <h3>Canary <${Version} digest=${canary.digest} /></h3>
        <p>Gets ${percent}% of the messages. It is promoted when it has reached both goals.</p>
        ${counts && html`<${DetailList} kind="stats" rows=${stats} />`}
        ${counts && goal(handled, succeeded, min_messages)}
        ${goal(`${duration(age)} of ${duration(min_seconds)}`, age, min_seconds)}
        ${
          first_failure &&
          html`<${Notice} level="warning">
            <strong>First failure:</strong> <${Text} value=${first_failure.error} max=${600} />
          <//>`
        }
      </div>
    </div>
  <//>`;
}

function describeRestored(setting, value) {
  if (value === null) return `The setting ${setting} is unset, as it was then.`;
  return `The setting ${setting} is back to "${value}".`;
}

/**
 * Confirms and sends a rollback. The host refuses it if the history has changed since the dialog
 * opened.
 */
function RollbackDialog({ name, digest, history, onClose }) {
  const [{ isBusy, result, error }, setState] = useState({});
  // Keep the history from when the dialog opened, so that polling can't change what the button
  // does.
  const [{ desired, entries }] = useState(history);

  const latest = latestEntry(entries, digest);
  const force = latest.is_rolled_back;
  const abortsCanary = digest === desired.active;
  const { label, warning } = abortsCanary
    ? { label: "Abort canary" }
    : describeAction(entries, digest);
  const failure = error?.isUnconfirmed
    ? "Not confirmed; check the versions"
    : "The host refused it";

  async function send() {
    setState({ isBusy: true });
    try {
      const body = { version: digest, expected_number: desired.number, force };
      const options = { body, timeoutMs: ROLLBACK_TIMEOUT_MS };
      setState({ result: await request("POST", `${handlerPath(name)}/rollback`, options) });
    } catch (error) {
      setState({ error });
    }
    refresh();
  }

  const version = html`<${Version} digest=${digest} />`;
  const title = `${name}: ${label}`;
  if (result) {
    return html`<${Dialog} title=${title} onClose=${onClose}>
      <p class="lead" role="status">
        <${Icon} level="ok" /><span>Version ${version} is active.</span>
      </p>
      ${Object.entries(result.settings).map(
        ([setting, value]) =>
          html`<p>
            <${Text} value=${describeRestored(setting, value)} max=${340} />
          </p>`,
      )}
      ${result.warnings.map(
        (text) => html`<${Notice} level="warning"><${Text} value=${text} max=${600} /><//>`,
      )}
      <p class="muted">The list of versions shows how many hosts run it.</p>
      <div class="dialog-actions"><${Button} onClick=${onClose}>Close<//></div>
    <//>`;
  }

  return html`<${Dialog} title=${title} onClose=${onClose}>
    <p>
      ${
        abortsCanary
          ? html`Version ${version} gets all messages.`
          : html`Version ${version} replaces <${Version} digest=${desired.active} /> on all hosts.`
      }
      ${desired.canary && " The canary ends."}
      ${!abortsCanary && " If it ran before, it gets the settings that it had then."}
      ${" Running calls finish first. Secrets stay the same."}
    </p>
    ${latest.commit && html`<p><${Commit} commit=${latest.commit} /></p>`}
    ${warning && html`<${Notice} level="warning"><${Text} value=${warning} max=${340} /><//>`}
    <${ErrorNotice} error=${error} title=${failure} />
    ${isBusy && html`<p role="status">The host checks the version…</p>`}
    <${Command} text=${command("rollback", { handler: name, force }, [shortDigest(digest)])} />
    <div class="dialog-actions">
      <${Button} onClick=${onClose}>${isBusy ? "Close" : "Cancel"}<//>
      <${Button}
        kind=${warning ? "primary danger" : "primary"}
        isDisabled=${isBusy || error?.status === 409}
        onClick=${send}
      >
        ${label}
      <//>
    </div>
  <//>`;
}
