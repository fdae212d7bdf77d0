/** @jsxImportSource preact */
// CodeMirror, for manifests.

import {
  autocompletion,
  type CompletionContext,
  type CompletionResult,
  completionKeymap,
} from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { yaml } from "@codemirror/lang-yaml";
import { HighlightStyle, indentUnit, syntaxHighlighting } from "@codemirror/language";
import {
  Annotation,
  type ChangeSpec,
  Compartment,
  EditorState,
  StateEffect,
  StateField,
} from "@codemirror/state";
import {
  Decoration,
  type DecorationSet,
  drawSelection,
  EditorView,
  keymap,
  lineNumbers,
} from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { diffArrays } from "diff";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { documentOf } from "../client/openapi.ts";
import { cursorPosition, suggestions } from "../model/complete.ts";
import type { Kind } from "../model/kind.ts";
import type { Problem } from "../model/manifests.ts";
import { focusFinder, TextFinder } from "./text-finder.tsx";

const highlighting = HighlightStyle.define([
  { tag: [tags.propertyName, tags.definition(tags.propertyName)], color: "var(--link)" },
  { tag: [tags.string, tags.content], color: "var(--ink)" },
  { tag: tags.comment, color: "var(--soft)" },
]);

const theme = EditorView.theme({
  "&": {
    height: "100%",
    fontSize: "0.87rem",
    color: "var(--ink)",
    backgroundColor: "var(--paper)",
  },
  ".cm-scroller": { fontFamily: "ui-monospace, monospace" },
  ".cm-content": { caretColor: "var(--ink)" },
  ".cm-cursor": { borderLeftColor: "var(--ink)" },
  ".cm-gutters": {
    color: "var(--soft)",
    backgroundColor: "var(--raised)",
    borderRight: "1px solid var(--line)",
  },
  "&.cm-focused": { outline: "none" },
  "&.cm-focused > .cm-scroller > .cm-selectionLayer .cm-selectionBackground, .cm-selectionBackground":
    { backgroundColor: "color-mix(in srgb, var(--link) 25%, transparent)" },
  ".cm-tooltip": {
    color: "var(--ink)",
    backgroundColor: "var(--raised)",
    border: "1px solid var(--edge)",
  },
  ".cm-tooltip.cm-tooltip-autocomplete > ul > li[aria-selected]": {
    color: "var(--paper)",
    backgroundColor: "var(--link)",
  },
  ".cm-problem": {
    backgroundColor: "color-mix(in srgb, var(--bad) 12%, transparent)",
    boxShadow: "inset 3px 0 var(--bad)",
  },
  ".cm-completionInfo": { maxWidth: "26rem", whiteSpace: "normal" },
});

/** Marks changes that the page made, rather than the user. */
const programmatic = Annotation.define<boolean>();

const markLines = StateEffect.define<DecorationSet>();

/** The lines that have a problem. The marks move with the text. */
const marks = StateField.define<DecorationSet>({
  create: () => Decoration.none,
  update: (before, { effects, changes }) =>
    effects.find((effect) => effect.is(markLines))?.value ?? before.map(changes),
  provide: (field) => EditorView.decorations.from(field),
});

function showProblems(editor: EditorView, problems: readonly Problem[]): void {
  const { doc } = editor.state;
  const starts = [
    ...new Set(problems.map(({ line }) => doc.line(Math.max(1, Math.min(line, doc.lines))).from)),
  ].sort((a, b) => a - b);
  const lines = Decoration.set(
    starts.map((start) => Decoration.line({ class: "cm-problem" }).range(start)),
  );
  editor.dispatch({
    effects: [
      markLines.of(lines),
      ...starts.slice(0, 1).map((start) => EditorView.scrollIntoView(start, { y: "center" })),
    ],
  });
}

async function complete(kind: Kind, context: CompletionContext): Promise<CompletionResult | null> {
  const text = context.state.sliceDoc(0, context.pos);
  const position = cursorPosition(text.split("\n"));
  if (!position || (!position.word && !context.explicit)) return null;
  const found = suggestions(await documentOf(kind), kind, position);
  return {
    from: context.pos - position.word.length,
    validFor: /^[\w./-]*$/,
    options: found.map(({ text: label, type, description }) => ({
      label,
      detail: type,
      info: description,
      apply:
        position.field === undefined
          ? `${label}:${type === "object" || type?.endsWith("[]") ? "" : " "}`
          : label,
    })),
  };
}

/** Beyond this many, a diff would take long, and the whole text is replaced. */
const MAX_CHANGED_LINES = 500;

/** Returns changes to only the lines that differ, so that the cursor stays where it is. */
function changesOf(before: string, after: string): ChangeSpec {
  const lines = (text: string) => text.split(/(?<=\n)/);
  const parts = diffArrays(lines(before), lines(after), { maxEditLength: MAX_CHANGED_LINES });
  let at = 0;
  return (
    parts?.flatMap(({ added, removed, value }): ChangeSpec[] => {
      const [from, text] = [at, value.join("")];
      if (added) return [{ from, insert: text }];
      at += text.length;
      return removed ? [{ from, to: at }] : [];
    }) ?? { from: 0, to: before.length, insert: after }
  );
}

const undoHistory = new Compartment();

/** Replaces the text, and forgets the undo history, whose steps belong to the earlier text. */
function replaceText(editor: EditorView, text: string): void {
  const before = editor.state.doc.toString();
  if (before === text) return;
  editor.dispatch({
    changes: changesOf(before, text),
    effects: undoHistory.reconfigure([]),
    annotations: programmatic.of(true),
  });
  editor.dispatch({ effects: undoHistory.reconfigure(history()) });
}

interface Props {
  kind: Kind;
  label: string;
  value: string;
  readOnly?: boolean;
  autoFocus?: boolean;
  problems: readonly Problem[];
  onChange(value: string): void;
}

export function Editor({
  kind,
  label,
  value,
  readOnly = false,
  autoFocus,
  problems,
  onChange,
}: Props) {
  const box = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView>(null);
  const onChangeRef = useRef(onChange);
  onChangeRef.current = onChange;

  useEffect(() => {
    const editor = new EditorView({
      parent: box.current!,
      state: EditorState.create({
        doc: value,
        extensions: [
          lineNumbers(),
          undoHistory.of(history()),
          drawSelection(),
          yaml(),
          indentUnit.of("  "),
          syntaxHighlighting(highlighting),
          theme,
          marks,
          autocompletion({ override: [(context) => complete(kind, context)] }),
          // Tab leaves the field, as in the rest of the page.
          keymap.of([
            ...completionKeymap,
            ...historyKeymap,
            ...defaultKeymap.filter(({ key }) => key !== "Mod-Enter"),
          ]),
          EditorState.readOnly.of(readOnly),
          EditorView.contentAttributes.of({
            "aria-label": label,
            spellcheck: "false",
            tabindex: "0",
          }),
          EditorView.updateListener.of(({ docChanged, state, transactions }) => {
            if (docChanged && !transactions.some((one) => one.annotation(programmatic)))
              onChangeRef.current(state.doc.toString());
          }),
        ],
      }),
    });
    view.current = editor;
    if (autoFocus) editor.focus();
    return () => editor.destroy();
  }, [kind, label, readOnly]);

  // Copies a value that the parent set into the editor. Typed text is already there.
  useLayoutEffect(() => {
    if (view.current) replaceText(view.current, value);
  }, [value]);

  useEffect(() => showProblems(view.current!, problems), [problems]);

  return (
    <div class="fills" onKeyDown={focusFinder}>
      <TextFinder editor={view} />
      <div ref={box} class="editor" />
    </div>
  );
}
