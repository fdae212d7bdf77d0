// A browser gives the focus to the page when the focused control is removed or disabled, and the next Tab then
// starts from the top.

const isUsable = (element: HTMLElement): boolean =>
  element.isConnected && !element.matches(":disabled");

/**
 * Moves a lost focus to the control that opened the dialog, or to the nearest part of the view that
 * remains. Returns a function that stops.
 */
export function keepFocus(main: HTMLElement): () => void {
  /** The last focused element outside of a dialog, and its ancestors. */
  let path: HTMLElement[] = [];
  let last: HTMLElement | undefined;
  const remember = (event: Event): void => {
    last = event.target as HTMLElement;
    if (!last.closest("dialog"))
      path = event.composedPath().filter((each) => each instanceof HTMLElement);
  };
  const observer = new MutationObserver(() => {
    const focused = document.activeElement as HTMLElement;
    const isLost = focused === document.body || !isUsable(focused);
    if (!isLost || !last || isUsable(last) || document.querySelector("dialog[open]")) return;
    const place =
      path.find((each, i) => isUsable(each) && (i === 0 || main.contains(each))) ?? main;
    if (place.tabIndex < 0) place.tabIndex = -1;
    place.focus({ preventScroll: true });
  });
  observer.observe(document.body, {
    childList: true,
    subtree: true,
    attributeFilter: ["disabled"],
  });
  document.body.addEventListener("focusin", remember);
  return () => {
    observer.disconnect();
    document.body.removeEventListener("focusin", remember);
  };
}
