// Tables and their pages. On a narrow screen, each row becomes a block with labels.

import { number } from "../lib/format.js";
import { html } from "../lib/html.js";
import { usePosition } from "../lib/position.js";
import { Button } from "./basics.js";

/**
 * A column has a `title`, a function `cell`, and maybe a `kind`: `main` names the row, `number`
 * aligns right, `long` has sentences, and `control` has a button or checkbox and no visible title.
 * A row for which `isNested` is true is a part of the row above it.
 */
export function Table({ label, columns, rows, rowKey, isNested }) {
  const header = ({ title, kind = "" }) =>
    html`<th scope="col" class=${kind}>
      <span class=${kind.includes("control") ? "visually-hidden" : ""}>${title}</span>
    </th>`;
  const cells = (row) =>
    columns.map(
      ({ title, kind, cell }) => html`<td class=${kind} data-title=${title}>${cell(row)}</td>`,
    );
  const line = (row) =>
    html`<tr key=${rowKey(row)} class=${isNested?.(row) ? "nested" : undefined}>${cells(row)}</tr>`;

  return html`<table aria-label=${label}>
    <thead><tr>${columns.map(header)}</tr></thead>
    <tbody>${rows.map(line)}</tbody>
  </table>`;
}

/**
 * Splits a list. Returns the visible `rows`, the `pager`, and `reset` for a new search. A list in a
 * dialog `isTemporary`, and always starts on its first page.
 */
export function usePages(all, label, { pageSize = 25, isTemporary } = {}) {
  const [wanted, setPage] = usePosition(isTemporary ? null : `${location.hash} ${label}`, 0);
  const lastPage = Math.max(0, Math.ceil(all.length / pageSize) - 1);
  const page = Math.min(wanted, lastPage);

  const start = page * pageSize;
  const rows = all.slice(start, start + pageSize);
  const pager = html`<${Pager}
    label=${label}
    text="${number(start + 1)}–${number(start + rows.length)} of ${number(all.length)}"
    onPrevious=${page > 0 && (() => setPage(page - 1))}
    onNext=${page < lastPage && (() => setPage(page + 1))}
  />`;
  return { rows, pager, reset: () => setPage(0) };
}

/** Like `usePages`, for the rows that have the text `query` in one of their `names`. */
export function useSearch(all, label, names) {
  const [query, setQuery] = usePosition(`${location.hash} search of ${label}`, "");
  const wanted = query.trim().toLowerCase();
  const matches = all.filter((row) => names(row).some((it) => it.toLowerCase().includes(wanted)));
  const { rows, pager, reset } = usePages(matches, label);

  const onInput = (text) => {
    setQuery(text);
    reset();
  };
  return { rows, pager, search: { label: `Search ${label}`, value: query, onInput } };
}

export function Pager({ label, text, onPrevious, onNext }) {
  if (!onPrevious && !onNext) return null;

  return html`<nav class="pager" aria-label="Pages of ${label}">
    <span class="grow muted">${text}</span>
    <${Button} kind="small" isDisabled=${!onPrevious} onClick=${onPrevious}>Previous<//>
    <${Button} kind="small" isDisabled=${!onNext} onClick=${onNext}>Next<//>
  </nav>`;
}
