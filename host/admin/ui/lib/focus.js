// Keeps the keyboard's place on a page that updates itself.

/** Focuses the heading of the open dialog, or else of the view. */
export function focusHeading() {
  const heading = document.querySelector("dialog[open] h2") ?? document.querySelector("h1");
  heading?.focus({ preventScroll: true });
}

/** Browsers drop the focus if an update moves or removes its element. This restores it. */
export function keepFocus() {
  let focused = null;
  addEventListener("focusin", (event) => (focused = event.target));
  addEventListener("pointerdown", () => (focused = null));

  const observer = new MutationObserver(() => {
    if (!focused || document.activeElement !== document.body) return;

    if (focused.isConnected) focused.focus({ preventScroll: true });
    else focusHeading();
  });
  observer.observe(document.body, { childList: true, subtree: true });
}
