/** @jsxImportSource preact */
// The visible columns of a kind. They default to kubectl's.
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Column } from "../model/cells.ts";
import type { Kind } from "../model/kind.ts";

const keyOf = (kind: Kind) => `kubun-columns ${kind.id}`;

/** Returns the names of a kind's visible columns, and a setter that saves them in localStorage. */
export function useColumns(
  kind: Kind,
  columns: readonly Column[],
): [ReadonlySet<string>, (names: ReadonlySet<string>) => void] {
  const [saved, setSaved] = useState(() => localStorage.getItem(keyOf(kind)));
  const shown = useMemo(() => {
    const defaults = columns.filter(({ priority }) => priority === 0).map(({ name }) => name);
    // The first column is always visible, because it links to the object.
    return new Set([
      ...columns.slice(0, 1).map(({ name }) => name),
      ...(saved ? (JSON.parse(saved) as string[]) : defaults),
    ]);
  }, [columns, saved]);
  const choose = (names: ReadonlySet<string>) => {
    const value = JSON.stringify([...names]);
    localStorage.setItem(keyOf(kind), value);
    setSaved(value);
  };
  return [shown, choose];
}

export function ColumnPicker({
  columns,
  visibleColumns,
  onChange,
}: {
  columns: readonly Column[];
  visibleColumns: ReadonlySet<string>;
  onChange(names: ReadonlySet<string>): void;
}) {
  const menu = useRef<HTMLDetailsElement>(null);
  // The open menu covers part of the table.
  useEffect(() => {
    const closeIfOutside = ({ target }: Event) => {
      if (!menu.current!.contains(target as Node)) menu.current!.open = false;
    };
    addEventListener("pointerdown", closeIfOutside);
    return () => removeEventListener("pointerdown", closeIfOutside);
  }, []);
  const change = (name: string, on: boolean) =>
    onChange(
      new Set(
        columns
          .map((column) => column.name)
          .filter((n) => (n === name ? on : visibleColumns.has(n))),
      ),
    );
  return (
    <details ref={menu} class="choice">
      <summary class="button">Columns</summary>
      <fieldset>
        <legend>Visible columns</legend>
        {columns.slice(1).map(({ name, description }) => (
          <label key={name} title={description}>
            <input
              type="checkbox"
              checked={visibleColumns.has(name)}
              onChange={(event) => change(name, event.currentTarget.checked)}
            />{" "}
            {name}
          </label>
        ))}
      </fieldset>
    </details>
  );
}
