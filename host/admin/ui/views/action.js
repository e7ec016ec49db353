// The dialog of an action on dead letters. Its steps are form, preview, progress and result. The
// preview lists the ids of the matching dead letters, and the action then runs on exactly those
// ids. So it never touches a dead letter that arrived after the preview.

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { handlersOf } from "../lib/bindings.js";
import { command, deadLetterCommand, selectsAll } from "../lib/commands.js";
import { capitalize, deadLetters, number } from "../lib/format.js";
import { html } from "../lib/html.js";
import { followJob, listIds, MAX_IDS, newProgress, runJob, saveMessages } from "../lib/jobs.js";
import { refresh } from "../lib/poll.js";
import { canResume } from "../lib/status.js";
import { Button, Command, ErrorNotice, Notice, Text } from "../parts/basics.js";
import { Dialog } from "../parts/dialog.js";
import { BodyForm, TargetForm } from "./action-form.js";
import { Problems, Progress, Reports, Result } from "./action-results.js";

const MAX_RATE = 1_000_000;

const ACTIONS = {
  redrive: {
    title: "Redrive dead letters",
    verb: "redrive",
    effect: "Each goes back to its handler, and is removed once the handler has confirmed it.",
  },
  correct: {
    title: "Correct and redrive",
    verb: "redrive",
    effect: "The handler gets the corrected body. After an ack, the dead letter is removed.",
  },
  discard: {
    title: "Discard dead letters",
    verb: "discard",
    effect: "Discarding removes them permanently. You can't undo it.",
  },
  save: {
    title: "Save dead letters",
    verb: "save",
    effect:
      "They stay where they are. The file has one message a line, like the output of the command.",
  },
  scan: { title: "Scan the destinations" },
};

/**
 * An `action` has a `name` and a `filter`, and maybe more: `message` is the message to correct,
 * `draft` a reference to its edited body, and `jobId` names a running job to follow.
 */
export function ActionDialog({ action, status, onClose }) {
  const [{ form, options }, setState] = useState({ form: action.message && BodyForm, options: {} });

  const close = () => {
    onClose();
    refresh();
  };
  const submit = (fields) => setState({ options: { ...options, ...fields } });
  const askForTarget = () => "to" in options || setState({ form: TargetForm, options });

  const shared = { action, status, onClose: close };
  let step = html`<${Steps} options=${options} onMissingTarget=${askForTarget} ...${shared} />`;
  if (action.jobId || action.name === "scan") step = html`<${Watch} ...${shared} />`;
  else if (form) step = html`<${form} onSubmit=${submit} ...${shared} />`;

  return html`<${Dialog} title=${ACTIONS[action.name].title} onClose=${close}>${step}<//>`;
}

/**
 * Runs a function of `jobs.js`, and tracks its `progress`, `error` and `isDone`. Closing the dialog
 * cancels the work, unless it was started with `continues`.
 */
function useTask() {
  const [state, setState] = useState(null);
  const leave = useRef();
  useEffect(() => () => leave.current?.abort(), []);

  async function start(work, { continues = false } = {}) {
    const cancel = new AbortController();
    leave.current = new AbortController();
    const { signal } = leave.current;
    if (!continues) signal.onabort = () => cancel.abort();

    const update = (change) => signal.aborted || setState((old) => ({ ...old, ...change }));
    const onCancel = () => {
      cancel.abort();
      update({ isCancelling: true });
    };
    setState({ progress: newProgress(), continues, onCancel });

    try {
      const onProgress = (progress) => update({ progress });
      update({
        progress: await work({ onProgress, cancel: cancel.signal, leave: signal }),
        isDone: true,
      });
    } catch (error) {
      update({ error, isDone: true });
    }
    if (continues) refresh();
  }

  return [state, start];
}

/** A job without a preview: a scan, or one that was started earlier. */
function Watch({ action: { name, jobId }, onClose }) {
  const [task, start] = useTask();

  useLayoutEffect(() => {
    const work = (task) => (jobId ? followJob({ id: jobId }, task) : runJob("scan", {}, task));
    start(work, { continues: true });
  }, []);

  const equivalent = name === "scan" && command("dead-letters", { scan: true });
  return (
    task &&
    html`<${Running} task=${task} name=${name} equivalent=${equivalent} onClose=${onClose} />`
  );
}

/** The host's advice for a dead letter whose subscription or handler is unknown, or was renamed. */
const needsTarget = ({ detail }) => /\s--to(-handler)? /.test(detail);

function Steps({ action: { name, filter }, status, options, onMissingTarget, onClose }) {
  const [preview, startPreview] = useTask();
  const [run, startRun] = useTask();
  const [rate, setRate] = useState("");
  const { verb } = ACTIONS[name];

  useLayoutEffect(() => {
    const body = { filter, all: selectsAll(filter), dry_run: true, ...options };
    startPreview((task) => (verb === "save" ? listIds(filter, task) : runJob(verb, body, task)));
  }, []);

  useLayoutEffect(() => {
    if (preview?.isDone && preview.progress.failures.some(needsTarget)) onMissingTarget();
  }, [preview?.isDone]);

  function confirm(ids) {
    if (verb === "save") return startRun((task) => saveMessages(ids, task));

    const body = { filter: { ...filter, ids }, ...options, ...(rate && { rate: Number(rate) }) };
    startRun((task) => runJob(verb, body, task), { continues: true });
  }

  const equivalent = deadLetterCommand(verb === "save" ? "export" : verb, filter, {
    to: options.to,
    "to-handler": options.to_handlers,
    rate: rate && Number(rate),
    "with-body": name === "correct" && "corrected.json",
  });
  const shared = { name, equivalent, onClose };

  if (run) return html`<${Running} task=${run} ...${shared} />`;
  if (preview?.isDone && !preview.error && !preview.progress.isCancelled) {
    return html`<${Preview}
      progress=${preview.progress}
      status=${status}
      rate=${rate}
      onRate=${setRate}
      onConfirm=${confirm}
      ...${shared}
    />`;
  }

  return html`
    <${ErrorNotice} error=${preview?.error} title="The preview failed" />
    ${preview?.progress.isCancelled && html`<${Notice}>The preview was cancelled.<//>`}
    ${
      preview &&
      !preview.isDone &&
      html`<${Progress} label="Preparing the preview" progress=${preview.progress} />`
    }
    <p class="muted">Nothing changes until you confirm.</p>
    <div class="dialog-actions"><${Button} onClick=${onClose}>Cancel<//></div>
  `;
}

function Preview({ name, progress, status, equivalent, rate, onRate, onConfirm, onClose }) {
  const [copy, startCopy] = useTask();
  const { verb, effect } = ACTIONS[name];
  const planned = progress.planned.slice(0, MAX_IDS);
  const ids = planned.map((report) => report.id);
  const isSaving = copy && !copy.isDone;

  if (ids.length === 0) {
    return html`
      <p class="lead" role="status">There is nothing to ${verb}.</p>
      <${Problems} progress=${progress} />
      <div class="dialog-actions"><${Button} onClick=${onClose}>Close<//></div>
    `;
  }

  const submit = (event) => {
    event.preventDefault();
    onConfirm(ids);
  };
  const saveCopy = () => startCopy((task) => saveMessages(ids, task));

  return html`<form class="stack" onSubmit=${submit}>
    <div role="status">
      <p class="lead">This will ${verb} ${deadLetters(ids.length)}.</p>
      <p class="muted">${effect}</p>
    </div>
    ${
      progress.planned.length > MAX_IDS &&
      html`<${Notice}>More match. One action takes ${number(MAX_IDS)}; repeat it for the rest.<//>`
    }
    ${verb === "redrive" && html`<${PausedTargets} planned=${planned} status=${status} />`}
    <${Reports} label="planned dead letters" reports=${planned} />
    <${Problems} progress=${progress} title="Left out" />
    ${name === "redrive" && ids.length > 1 && html`<${RateField} rate=${rate} onRate=${onRate} />`}
    ${isSaving && html`<${Progress} label="Saving" progress=${copy.progress} />`}
    ${copy?.isDone && html`<${Result} task=${copy} name="save" />`}
    <${Command} text=${equivalent} />
    <div class="dialog-actions">
      <${Button} onClick=${onClose}>Cancel<//>
      ${
        verb === "discard" &&
        html`<${Button} isDisabled=${isSaving} onClick=${saveCopy}>Save a copy<//>`
      }
      <${Button}
        type="submit"
        kind=${verb === "discard" ? "primary danger" : "primary"}
        isDisabled=${isSaving}
      >
        ${capitalize(verb)} ${deadLetters(ids.length)}
      <//>
    </div>
  </form>`;
}

function PausedTargets({ planned, status }) {
  const words = new Set(planned.flatMap(({ detail }) => detail.split(/[ ,]/)));
  const isCalled = (subscription) => handlersOf(subscription).some((name) => words.has(name));
  const names = status.subscriptions
    .filter((it) => canResume(it) && isCalled(it))
    .map((it) => it.name);
  if (names.length === 0) return null;

  return html`<${Notice} level="warning">
    <${Text} value=${names.join(", ")} max=${300} /> is paused, but its handler still runs for a redrive.
  <//>`;
}

function RateField({ rate, onRate }) {
  return html`<label class="field inline">
    Maximum rate per second
    <input
      type="number"
      min="1"
      max=${MAX_RATE}
      placeholder="No limit"
      value=${rate}
      onInput=${(event) => onRate(event.target.value)}
    />
  </label>`;
}

function Running({ task, name, equivalent, onClose }) {
  const { progress, isDone, isCancelling, continues, onCancel } = task;
  const label = isCancelling ? "Finishing the messages in progress" : "In progress";

  return html`
    ${isDone && html`<${Result} task=${task} name=${name} />`}
    ${!isDone && html`<${Progress} label=${label} progress=${progress} />`}
    ${
      !isDone &&
      continues &&
      html`<p class="muted">The job continues if you close this dialog or the tab.</p>`
    }
    ${equivalent && html`<${Command} text=${equivalent} />`}
    <div class="dialog-actions">
      ${
        !isDone &&
        html`<${Button} isDisabled=${isCancelling} onClick=${onCancel}>
          ${continues ? "Cancel job" : "Cancel"}
        <//>`
      }
      ${(isDone || continues) && html`<${Button} onClick=${onClose}>Close<//>`}
    </div>
  `;
}
