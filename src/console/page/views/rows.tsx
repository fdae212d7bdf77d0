/** @jsxImportSource preact */
// A virtualized table, which renders only the visible rows. It uses positioned elements, because a browser lays out a
// whole <table> again for each added row.
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Column, Row } from "../client/watch-table.ts";
import type { Tone } from "../model/text.ts";
import { linkTo } from "../ui/route.ts";
import { cellTone, type RowsProps, SortButton, sortOrder, textOf } from "./cells.tsx";

/** Pixels, as in the style sheet. */
const ROW_HEIGHT = 36;
/** Rows are added and removed in blocks of this size. One extra block is rendered above and below the viewport. */
const BLOCK = 4;
/** How many rows are measured to choose a column's width. */
const SAMPLE = 300;

const phone = matchMedia("(max-width: 40rem)");

function useIsPhone(): boolean {
  const [isPhone, setPhone] = useState(phone.matches);
  useEffect(() => {
    const changed = () => setPhone(phone.matches);
    phone.addEventListener("change", changed);
    return () => phone.removeEventListener("change", changed);
  }, []);
  return isPhone;
}

/** On a phone the status follows the name, so that both are on the screen, and the namespace comes last. */
const phoneRank = ({ column, i }: VisibleColumn): number =>
  i === 0 ? 0 : column.name === "Status" ? 1 : column.name === "Namespace" ? 3 : 2;

const widthOf = (column: Column, i: number, rows: readonly Row[]) =>
  Math.min(
    48,
    rows.slice(0, SAMPLE).reduce((max, { cells }) => Math.max(max, String(cells[i] ?? "").length), column.name.length + 2),
  );

interface VisibleColumn {
  column: Column;
  i: number;
}

/** Returns how many rows each key moves the selection. Negative is up. */
const stepsOf = (page: number, all: number): Record<string, number> => ({
  ArrowDown: 1,
  ArrowUp: -1,
  j: 1,
  k: -1,
  PageDown: page,
  PageUp: -page,
  Home: -all,
  End: all,
});

export function Rows({ kind, columns, chosen, rows, sorting, sort, now }: RowsProps) {
  const box = useRef<HTMLDivElement>(null);
  /** The first visible row, rounded down to a block, and how many rows fit. */
  const [view, setView] = useState({ first: 0, count: 40 });
  /** The selected row's UID. An index would change as rows are added above it. */
  const [current, setCurrent] = useState<string>();
  /** The same UID, updated without waiting for a render, because keys may repeat faster. */
  const last = useRef<string | undefined>(undefined);
  const isPhone = useIsPhone();
  const shown = useMemo(() => {
    const all = columns.map((column, i) => ({ column, i })).filter(({ column }) => chosen.has(column.name));
    return isPhone ? all.sort((a, b) => phoneRank(a) - phoneRank(b)) : all;
  }, [columns, chosen, isPhone]);
  const template = useMemo(
    () =>
      shown
        .map(({ column, i }) => 0.9 * widthOf(column, i, rows) + (column.name === "Status" ? 6 : 3.5))
        .map((width, n) => (isPhone && n === 0 ? `min(${width}ch, 48vw)` : `minmax(${width}ch, ${width}fr)`))
        .join(" "),
    [shown, rows],
  );

  const updateViewport = () => {
    // The ResizeObserver may fire after the element is unmounted.
    if (!box.current) return;
    const { scrollTop, clientHeight } = box.current;
    const first = Math.floor(scrollTop / ROW_HEIGHT / BLOCK) * BLOCK;
    const count = Math.ceil(clientHeight / ROW_HEIGHT / BLOCK) * BLOCK;
    setView((before) => (before.first === first && before.count === count ? before : { first, count }));
  };
  useEffect(() => {
    const observer = new ResizeObserver(updateViewport);
    observer.observe(box.current!);
    return () => observer.disconnect();
  }, []);

  const from = Math.max(0, view.first - BLOCK);
  const to = Math.min(rows.length, view.first + view.count + 2 * BLOCK);
  const linkOf = ({ namespace, name }: Row) => linkTo(kind.id, namespace, name);

  const moveSelection = (step: number) => {
    const at = rows.findIndex(({ uid }) => uid === last.current);
    const next = Math.max(0, Math.min(rows.length - 1, at + step));
    last.current = rows[next]?.uid;
    setCurrent(last.current);
    const { scrollTop, clientHeight } = box.current!;
    // The header covers one row at the top.
    const [above, below] = [next * ROW_HEIGHT, (next + 2) * ROW_HEIGHT - clientHeight];
    if (scrollTop > above) box.current!.scrollTop = above;
    else if (scrollTop < below) box.current!.scrollTop = below;
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const page = Math.floor(box.current!.clientHeight / ROW_HEIGHT) - 2;
    const step = stepsOf(page, rows.length)[event.key];
    const row = rows.find(({ uid }) => uid === last.current);
    if (step) moveSelection(step);
    else if (event.key === "Enter" && event.target === box.current && row) location.hash = linkOf(row);
    else return;
    event.preventDefault();
  };
  return (
    <div
      ref={box}
      class="rows"
      role="region"
      aria-label={`${kind.plural}: arrow keys select a row, Enter opens it`}
      tabIndex={0}
      onKeyDown={onKeyDown}
      onScroll={updateViewport}
    >
      <div role="table" aria-label={kind.plural} aria-rowcount={rows.length + 1} style={{ "--columns": template }}>
        <div role="row" class="head" aria-rowindex={1}>
          {shown.map(({ column, i }) => (
            <div key={column.name} role="columnheader" aria-sort={sortOrder(sorting, i)}>
              <SortButton column={column} i={i} sorting={sorting} sort={sort} />
            </div>
          ))}
        </div>
        <div role="rowgroup" style={{ height: `${rows.length * ROW_HEIGHT}px` }}>
          {rows.slice(from, to).map((row, i) => (
            // The key reuses the elements of rows that scroll out, which is cheaper than creating new ones.
            <div
              key={(from + i) % (view.count + 3 * BLOCK)}
              role="row"
              aria-rowindex={from + i + 2}
              class={row.uid === current ? "current" : undefined}
              style={{ top: `${(from + i) * ROW_HEIGHT}px` }}
            >
              <Cells row={row} shown={shown} link={linkOf(row)} now={now} toneAt={(at) => cellTone(kind, columns, row, at, now)} />
            </div>
          ))}
        </div>
      </div>
    </div>
  );
}

function Cells({
  row,
  shown,
  link,
  now,
  toneAt,
}: {
  row: Row;
  shown: readonly VisibleColumn[];
  link: string;
  now: number;
  toneAt(i: number): Tone;
}) {
  const [name, ...others] = shown;
  return (
    <>
      <div role="cell">
        {/* The link is not a tab stop, because the table has the focus and Enter opens the selected row. */}
        <a href={link} tabIndex={-1}>
          {textOf(name!.column, row, name!.i, now)}
        </a>
      </div>
      {others.map(({ column, i }) => {
        const text = textOf(column, row, i, now);
        return (
          <div key={column.name} role="cell" class={text === "<none>" ? "soft" : toneAt(i)}>
            {column.name === "Status" && text ? <span class={`badge ${toneAt(i) ?? ""}`}>{text}</span> : text}
          </div>
        );
      })}
    </>
  );
}
