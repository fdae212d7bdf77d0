/** @jsxImportSource preact */
// The search of an editor. The browser's own misses the lines that CodeMirror has not rendered.
import { EditorView } from "@codemirror/view";
import type { RefObject } from "preact";
import { useState } from "preact/hooks";

/** Handles Ctrl+F for an element that contains a TextFinder. */
export function focusFinder(event: KeyboardEvent): void {
  if (event.key !== "f" || !(event.ctrlKey || event.metaKey)) return;
  event.preventDefault();
  const field = (event.currentTarget as Element).querySelector("input")!;
  field.focus();
  field.select();
}

export function TextFinder({ editor }: { editor: RefObject<EditorView | null> }) {
  const [result, setResult] = useState("");
  /** @param step 0 stays at a match that is selected */
  const find = (word: string, step: -1 | 0 | 1): void => {
    const view = editor.current!;
    const pattern = new RegExp(RegExp.escape(word), "gi");
    const starts = word ? [...`${view.state.doc}`.matchAll(pattern)].map(({ index }) => index) : [];
    if (starts.length === 0) return setResult(word && "No match");
    const { from, empty } = view.state.selection.main;
    const earlier = starts.filter((start) => start < from + Number(step > 0 && !empty)).length;
    const index = (earlier + Math.min(step, 0) + starts.length) % starts.length;
    const anchor = starts[index]!;
    view.dispatch({
      selection: { anchor, head: anchor + word.length },
      effects: EditorView.scrollIntoView(anchor, { y: "center" }),
    });
    setResult(`${index + 1} of ${starts.length}`);
  };
  const onKeyDown = (event: KeyboardEvent & { currentTarget: HTMLInputElement }): void => {
    if (event.key === "Escape") editor.current!.focus();
    else if (event.key !== "Enter" || event.ctrlKey || event.metaKey) return;
    else find(event.currentTarget.value, event.shiftKey ? -1 : 1);
    event.preventDefault();
  };
  return (
    <div class="bar">
      <input
        type="search"
        aria-label="Find in the text"
        placeholder="Find in the text"
        spellcheck={false}
        onInput={(event) => find(event.currentTarget.value, 0)}
        onKeyDown={onKeyDown}
      />
      <span aria-live="polite">{result}</span>
    </div>
  );
}
