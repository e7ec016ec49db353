// Shows the progress and the results of an action on dead letters.

import { count, deadLetters, number } from "../lib/format.js";
import { html } from "../lib/html.js";
import { ErrorNotice, Icon, Notice, Text } from "../parts/basics.js";
import { usePages } from "../parts/table.js";

const REPORTS_PER_PAGE = 5;

export function Progress({ label, progress }) {
  const { selected, finished, read, waitingFor, failures, interruption } = progress;
  const facts = [
    selected > 0 && `${number(finished)} of ${number(selected)} done`,
    selected === 0 && finished > 0 && `${number(finished)} found`,
    failures.length > 0 && count(failures.length, "failure"),
    read > 0 && `${number(read)} received from the broker`,
    waitingFor && `waiting for ${waitingFor}`,
  ];

  return html`<div class="stack tight">
    <p class="lead" role="status">${label}…</p>
    <${ProgressBar} label=${label} finished=${finished} selected=${selected} />
    <p class="muted"><${Text} value=${facts.filter(Boolean).join(" · ") || "Starting"} /></p>
    ${
      interruption &&
      html`<${Notice} level="warning">
        <${Text} value="Connection lost: ${interruption}. The page keeps trying." />
      <//>`
    }
  </div>`;
}

/** A progress bar. It is indeterminate until the job has selected some dead letters. */
export function ProgressBar({ label, finished, selected }) {
  if (selected === 0) return html`<progress key="unknown" aria-label=${label} />`;
  return html`<progress aria-label=${label} max=${selected} value=${finished} />`;
}

export function Result({ task: { progress, error, continues }, name }) {
  const { totals, failures, errors, isCancelled, read } = progress;
  const parts = Array.from(totals, ([result, total]) => `${number(total)} ${result}`);
  const nothing = name === "scan" ? `${deadLetters(read)} read` : "nothing was done";
  const outcome = parts.join(", ") || nothing;

  // Without an answer, the page can't know what the job did.
  if (error) {
    const isUnknown = continues && (error.isUnconfirmed || progress.jobId);
    return html`
      <${ErrorNotice}
        error=${error}
        title=${isUnknown ? "The result is unknown" : "The host refused it"}
      />
      ${parts.length > 0 && html`<p>Until then: ${outcome}.</p>`}
      ${isUnknown && html`<p>The job may still run. It is safe to repeat the action.</p>`}
      <${Problems} progress=${progress} />
    `;
  }

  const hasProblems = failures.length > 0 || errors.length > 0;
  const level = isCancelled ? "warning" : hasProblems ? "error" : "ok";
  const ending = isCancelled ? "Cancelled" : hasProblems ? "Ended with problems" : "Done";
  return html`
    <p class="lead" role="status"><${Icon} level=${level} />${ending}: ${outcome}</p>
    <${Problems} progress=${progress} />
  `;
}

export function Problems({ progress: { errors, failures }, title = "Failures" }) {
  return html`
    ${errors.map((error) => html`<${Notice} level="warning"><${Text} value=${error} /><//>`)}
    ${
      failures.length > 0 &&
      html`<h3>${title} (${number(failures.length)})</h3>
      <${Reports} label="failures" reports=${failures} />`
    }
  `;
}

export function Reports({ label, reports }) {
  const { rows, pager } = usePages(reports, label, {
    pageSize: REPORTS_PER_PAGE,
    isTemporary: true,
  });
  const describe = ({ result, detail }) => `${result}${result === "planned" ? "" : ":"} ${detail}`;

  return html`<div class="reports">
    <ul aria-label=${label}>
      ${rows.map(
        (report) => html`<li>
          <code><${Text} value=${report.id} /></code>
          <span><${Text} value=${describe(report)} max=${600} /></span>
        </li>`,
      )}
    </ul>
    ${pager}
  </div>`;
}
