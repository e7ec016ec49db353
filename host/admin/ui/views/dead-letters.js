// The frame of the three views of dead letters. It owns the dialog, which must outlive the rows
// that its action removes.

import { useEffect, useState } from "preact/hooks";
import { readFilter, toApiFilter } from "../lib/filter.js";
import { html } from "../lib/html.js";
import { ActionDialog } from "./action.js";
import { DeadLetter } from "./dead-letter.js";
import { DeadLetterList } from "./dead-letter-list.js";
import { Groups } from "./groups.js";
import { RunningJobs } from "./running-jobs.js";

export function DeadLetters({ page, query, status }) {
  const [action, setAction] = useState(null);
  const filter = readFilter(query);
  useEffect(() => () => setAction(null), [query.toString()]);

  // The period becomes a time here, so that the preview and the action have the same filter.
  const onAction = (action) => setAction({ ...action, filter: toApiFilter(action.filter ?? {}) });
  const jobs = html`<${RunningJobs} onAction=${onAction} />`;
  const View = !page ? Groups : page === "list" ? DeadLetterList : DeadLetter;

  return html`
    <${View} id=${page} filter=${filter} status=${status} jobs=${jobs} onAction=${onAction} />
    ${
      action &&
      html`<${ActionDialog} action=${action} status=${status} onClose=${() => setAction(null)} />`
    }
  `;
}
