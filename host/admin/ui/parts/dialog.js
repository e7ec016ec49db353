// A modal dialog. The browser keeps the focus inside it, and closes it on Escape.

import { useLayoutEffect, useRef } from "preact/hooks";
import { focusHeading } from "../lib/focus.js";
import { html } from "../lib/html.js";

/** The dialog is open as long as it is rendered. */
export function Dialog({ title, onClose, children }) {
  const dialog = useRef();

  useLayoutEffect(() => {
    const opener = document.activeElement;
    dialog.current.showModal();
    focusHeading();

    // Restore the focus in a microtask, because the rest of the page can't get it until the dialog
    // is removed.
    return () => queueMicrotask(() => (opener.isConnected ? opener.focus() : focusHeading()));
  }, []);

  // Listen to both events. `close` comes a frame after Escape, when the next dialog may already be
  // open. `cancel` comes immediately, but browsers sometimes omit it.
  const close = (event) => {
    if (event.target === dialog.current) onClose();
  };

  return html`<dialog
    ref=${dialog}
    aria-labelledby="dialog-title"
    onCancel=${close}
    onClose=${close}
  >
    <h2 id="dialog-title" tabindex="-1">${title}</h2>
    ${children}
  </dialog>`;
}
