// The scans, redrives and discards of dead letters on all hosts, including those that a command or
// another tab has started.

import { useState } from "preact/hooks";
import { get } from "../lib/api.js";
import { capitalize, count, number } from "../lib/format.js";
import { html } from "../lib/html.js";
import { cancelJob, reportedJobs } from "../lib/jobs.js";
import { refresh, usePoll } from "../lib/poll.js";
import { Button, Card, ErrorNotice, Text } from "../parts/basics.js";
import { ProgressBar } from "./action-results.js";

const MAX_ENDED_JOBS = 3;

export function RunningJobs({ onAction }) {
  const { data = [], error } = usePoll("v1/jobs", { load: loadJobs });
  const jobs = data.filter((job) => !reportedJobs.has(job.id));

  return html`
    ${
      error?.status !== 0 &&
      html`<${ErrorNotice} error=${error} title="Can't load the running jobs" />`
    }
    ${
      jobs.length > 0 &&
      html`<${Card} title="Jobs">
        <ul class="rows">
          ${jobs.map((job) => html`<${Job} key=${job.id} job=${job} onAction=${onAction} />`)}
        </ul>
      <//>`
    }
  `;
}

/**
 * Loads the running jobs. The host lists only those, so this keeps the last few that have ended,
 * and the user can still open their results.
 */
async function loadJobs(signal, previous = []) {
  const { jobs } = await get("v1/jobs", signal);
  const ended = previous.filter((old) => !old.dry_run && jobs.every((job) => job.id !== old.id));
  return [...jobs, ...ended.slice(0, MAX_ENDED_JOBS).map((job) => ({ ...job, hasEnded: true }))];
}

function Job({ job, onAction }) {
  const [{ isCancelling, error }, setState] = useState({});
  const { id, operation, dry_run, started_by, selected, finished, failures, hasEnded } = job;
  const name = dry_run ? `Preview of a ${operation}` : capitalize(operation);

  const progress = selected > 0 ? `${number(finished)} of ${number(selected)} done` : "running";
  const state = hasEnded
    ? "ended"
    : progress + (failures > 0 ? `, ${count(failures, "failure")}` : "");

  const show = () => onAction({ name: operation, jobId: id });
  const cancel = () => {
    setState({ isCancelling: true });
    cancelJob(id).then(refresh, (error) => setState({ error }));
  };

  return html`<li>
    <div class="grow stack tight">
      <p><strong>${name}</strong> · ${state}</p>
      ${
        !hasEnded &&
        html`<${ProgressBar} label=${name} finished=${finished} selected=${selected} />`
      }
      <p class="note">Started by <${Text} value=${started_by} max=${200} /></p>
      <${ErrorNotice} error=${error} title="Can't cancel it" />
    </div>
    <div class="actions">
      ${
        !dry_run &&
        html`<${Button} kind="small" needs="operate" onClick=${show}>
          ${hasEnded ? "Show result" : "Show progress"}
        <//>`
      }
      ${
        !hasEnded &&
        html`<${Button} kind="small" needs="operate" isDisabled=${isCancelling} onClick=${cancel}>
          Cancel job
        <//>`
      }
    </div>
  </li>`;
}
