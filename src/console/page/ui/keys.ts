// Keyboard shortcuts. They apply wherever the focus is, except in a field or a dialog.
import { useLayoutEffect, useRef } from "preact/hooks";

const isTyping = ({ target }: KeyboardEvent): boolean =>
  target instanceof HTMLElement &&
  (target.matches("input:not([type=checkbox]), textarea, select") ||
    target.closest(".terminal, .editor") !== null);

/**
 * Names a key press in `aria-keyshortcuts` syntax, except that an uppercase letter means Shift:
 * "l", "F", "Control+d".
 */
export const keyName = ({ key, ctrlKey }: KeyboardEvent): string =>
  ctrlKey ? `Control+${key}` : key;

/** Formats a key name for display: "Ctrl+D", "Shift+F", "L" */
export const keyLabel = (key: string): string =>
  key
    .replace(/^[A-Z]$/, "Shift+$&")
    .replace("Control", "Ctrl")
    .replace(/\b[a-z]$/, (letter) => letter.toUpperCase());

/**
 * Registers a key handler. A view's handlers run before the frame's, and returning true stops
 * propagation.
 * @param handle receives the key's name
 */
export function useKeys(
  handle: (key: string, event: KeyboardEvent) => boolean,
  level: "view" | "frame" = "view",
): void {
  const latest = useRef(handle);
  latest.current = handle;
  useLayoutEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      if (
        event.defaultPrevented ||
        event.metaKey ||
        event.altKey ||
        isTyping(event) ||
        document.querySelector("dialog[open]")
      )
        return;
      if (latest.current(keyName(event), event)) event.preventDefault();
    };
    const capture = level === "view";
    addEventListener("keydown", onKeyDown, capture);
    return () => removeEventListener("keydown", onKeyDown, capture);
  }, []);
}
