// Keeps the keyboard focus in place when the control that has it is removed or disabled. Otherwise the
// browser drops it, and a screen reader starts again at the top of the page.

import { on } from "svelte/events";

/** An attachment for the element that contains all controls. */
export function keepFocus(page: HTMLElement): () => void {
  /** The focused control, then its ancestors. */
  let path: Element[] = [];
  const observer = new MutationObserver((changes) => {
    const [control] = path;
    if (!control || (control.isConnected && !control.matches(":disabled"))) return;
    if (document.activeElement !== document.body && document.activeElement !== control) return;
    heirs(path, changes).some(focus);
  });
  observer.observe(page, { subtree: true, childList: true, attributeFilter: ["disabled"] });
  const end = on(page, "focusin", (event) => {
    path = event.composedPath().filter((target) => target instanceof Element);
  });
  return () => {
    observer.disconnect();
    end();
  };
}

/** The button that replaces the control, the button that has opened its panel, or else an ancestor. */
function heirs([, ...ancestors]: Element[], changes: MutationRecord[]): Element[] {
  const added = changes.filter(({ target }) => target === ancestors[0]).flatMap((it) => [...it.addedNodes]);
  const openers = [...document.querySelectorAll("button[aria-controls]")].filter((button) =>
    ancestors.some(({ id, isConnected }) => !isConnected && id === button.getAttribute("aria-controls")),
  );
  return [...added.filter((node) => node instanceof HTMLButtonElement), ...openers, ...ancestors];
}

/** Returns whether the element has taken the focus. */
function focus(element: Element): boolean {
  if (!(element instanceof HTMLElement)) return false;
  const isPlain = element.tabIndex < 0 && !element.hasAttribute("tabindex");
  const restore = () => isPlain && element.removeAttribute("tabindex");
  if (isPlain) element.tabIndex = -1;
  element.focus({ preventScroll: true });
  const isFocused = document.activeElement === element;
  if (isFocused) element.addEventListener("blur", restore, { once: true });
  else restore();
  return isFocused;
}
