// The frame of the three views of dead letters: groups, list and single dead letter. It owns the
// dialog for actions, which must stay open even after its action has removed the rows that opened
// it.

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

  // Convert a period such as "24h" to a fixed time once, so that the preview and the action use the
  // same filter.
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
