/** @jsxImportSource preact */
// The current row of a list, its marked rows, and the keys and dialogs that act on them.
import type { ComponentChildren } from "preact";
import { useReducer, useRef, useState } from "preact/hooks";
import { type Action, actionForKey, deleteKeys } from "../actions/actions.tsx";
import { DeleteAll } from "../actions/delete.tsx";
import { RowActions } from "../actions/row-actions.tsx";
import { followShortcut, permissionsOfShortcuts, shortcutsOf } from "../actions/shortcuts.ts";
import { type Permissions, usePermissions } from "../client/permissions.ts";
import type { Row } from "../model/cells.ts";
import type { Kind } from "../model/kind.ts";
import { keyLabel } from "../ui/keys.ts";
import { toast } from "../ui/open-work.ts";
import { useNamespace } from "../ui/route.ts";

export interface Selection {
  /**
   * Returns the highlighted row, which defaults to the first. If it leaves the list there is none,
   * so that a key that was meant for it does not act on another.
   */
  current(): Row | undefined;
  /** Returns the index that is `step` rows below the highlighted row, or below the gap it left. */
  indexAfter(step: number): number;
  setCurrent(row: Row | undefined): void;
  isMarked(row: Row): boolean;
  /**
   * Returns the marked rows that match the filter, so that a bulk delete never includes a hidden
   * row.
   */
  marked(): Row[];
  mark(rows: readonly Row[], isMarked: boolean): void;
  /** Also unmarks the rows that the filter hides. */
  clear(): void;
  openMenu(row: Row): void;
  /** Asks to delete the marked rows, or else the current one. */
  confirmDelete(): void;
  /** Runs the action that is bound to a key, and returns whether the key was handled. */
  handleKey(key: string): boolean;
  dialog: ComponentChildren;
  /** What the user may do with every row of the list. */
  permissions: Permissions;
}

const deletion = { verb: "delete" };

export function useSelection(kind: Kind, rows: readonly Row[]): Selection {
  // Rows are identified by UID, because indexes change. A ref is used instead of useState, because
  // a held key can repeat faster than the page renders.
  const uids = useRef<{ current?: string | undefined; marked: Set<string> }>({
    marked: new Set(),
  }).current;
  const index = uids.current ? rows.findIndex(({ uid }) => uid === uids.current) : 0;
  const lastIndex = useRef(0);
  if (index >= 0) lastIndex.current = index;
  const [, render] = useReducer<number, void>((n) => n + 1, 0);
  const [dialog, setDialog] = useState<ComponentChildren>();
  const namespace = useNamespace();
  const forward = actionForKey(kind, "F");
  const permissions = usePermissions(
    kind,
    [deletion, ...permissionsOfShortcuts(kind), ...(forward ? [forward.requiredPermission] : [])],
    (kind.namespaced && namespace) || undefined,
  );
  const close = () => setDialog(undefined);
  const open = (row: Row, action?: Action) =>
    setDialog(<RowActions kind={kind} row={row} action={action} close={close} />);
  const selection: Selection = {
    dialog,
    permissions,
    current: () => (uids.current ? rows.find(({ uid }) => uid === uids.current) : rows[0]),
    indexAfter(step) {
      const row = selection.current();
      const from = row ? rows.indexOf(row) : lastIndex.current - Number(step > 0);
      return Math.max(0, Math.min(rows.length - 1, from + step));
    },
    setCurrent(row) {
      uids.current = row?.uid;
      render();
    },
    isMarked: ({ uid }) => uids.marked.has(uid),
    marked: () => (uids.marked.size === 0 ? [] : rows.filter(selection.isMarked)),
    mark(some, isMarked) {
      for (const { uid } of some) uids.marked[isMarked ? "add" : "delete"](uid);
      render();
    },
    clear() {
      uids.marked.clear();
      render();
    },
    openMenu(row) {
      selection.setCurrent(row);
      open(row);
    },
    confirmDelete() {
      const marked = selection.marked();
      const targets = marked.length > 0 ? marked : [selection.current()!];
      const done = (text?: string) => {
        close();
        if (!text) return;
        toast.set({ text });
        selection.mark(targets, false);
      };
      setDialog(<DeleteAll kind={kind} targets={targets} close={done} />);
    },
    handleKey(key) {
      const row = selection.current();
      if (dialog) return false;
      const action = actionForKey(kind, key);
      const hasMarked = selection.marked().length > 0;
      const isDeletion = action !== undefined && deleteKeys.includes(key);
      const refusal = permissions.refusal(deletion);
      if (isDeletion && hasMarked && refusal) toast.set({ text: refusal });
      // Otherwise the row's own permissions decide, below.
      else if (isDeletion && (hasMarked || (row && permissions.allows(deletion))))
        selection.confirmDelete();
      else if (key === "Escape" && hasMarked) selection.clear();
      // The key is used up, or the browser would take Ctrl+D for a bookmark.
      else if (!row) return action !== undefined;
      else if (action || key === "a") open(row, action);
      else if (key === " ") selection.mark([row], !selection.isMarked(row));
      else return followShortcut(key, kind, row.namespace, row.name);
      return true;
    },
  };
  return selection;
}

/**
 * The bar below the list. It shows bulk actions if any rows are marked, and otherwise the keyboard
 * shortcuts.
 */
export function SelectionBar({ kind, selection }: { kind: Kind; selection: Selection }) {
  const marked = selection.marked();
  const { allows } = selection.permissions;
  const canDelete = kind.verbs.includes("delete") && allows(deletion);
  if (marked.length === 0) {
    const forward = actionForKey(kind, "F");
    const keys = [
      ...shortcutsOf(kind, "", "")
        .filter(({ permission }) => allows(permission))
        .map(({ key, title }) => [key, title]),
      ...(forward && allows(forward.requiredPermission) ? [["F", "Port forward"]] : []),
      ...(canDelete ? [[deleteKeys[0], "Delete"]] : []),
      ["Space", "Select"],
      ["a", "All actions"],
    ];
    return (
      <p class="bar of-keys">
        {keys.map(([key, title]) => (
          <small key={key}>
            <kbd>{keyLabel(key!)}</kbd> {title}
          </small>
        ))}
      </p>
    );
  }
  return (
    <div class="bar">
      <strong role="status">{marked.length} selected</strong>
      {canDelete && (
        <button type="button" class="bad" onClick={selection.confirmDelete}>
          Delete
        </button>
      )}
      <button type="button" onClick={selection.clear}>
        Clear selection
      </button>
    </div>
  );
}
