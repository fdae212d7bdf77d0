/** @jsxImportSource preact */
// A virtualized table, which renders only the visible rows. It uses positioned elements, because a
// browser lays out a whole <table> again for each added row.

import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Column, Row } from "../model/cells.ts";
import { INGRESSES } from "../model/endpoints.ts";
import type { Kind } from "../model/kind.ts";
import type { Tone } from "../model/text.ts";
import { Icon } from "../ui/icons.tsx";
import { IngressHost } from "../ui/ingress-host.tsx";
import { useKeys } from "../ui/keys.ts";
import { linkTo } from "../ui/route.ts";
import { cellTone, isRestartedPod, type RowsProps, SortButton, sortOrder } from "./cells.tsx";
import { RestartedStatus } from "./pod-status.tsx";
import type { Selection } from "./selection.tsx";

/** Pixels, as in the style sheet. */
const ROW_HEIGHT = 36;
/**
 * Rows are added and removed in blocks of this size. One extra block is rendered above and below
 * the viewport.
 */
const ROWS_PER_BLOCK = 4;
/** How many rows are measured to choose a column's width. */
const WIDTH_SAMPLE_ROWS = 300;

/** The width in `ch`, including the gap after the checkbox. */
const CHECKBOX_WIDTH = 3;
const BADGE_WIDTH = 14;

/** Only some kinds have a column that shows a pending deletion. */
const needsBadge = ({ isTerminating, cells }: Row): boolean =>
  isTerminating === true && !cells.includes("Terminating");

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

/**
 * On a phone the status follows the name, so that both are on the screen, and the namespace comes
 * last.
 */
const phoneRank = ({ column, i }: VisibleColumn): number =>
  i === 0 ? 0 : column.name === "Status" ? 1 : column.name === "Namespace" ? 3 : 2;

const widthOf = (column: Column, i: number, rows: readonly Row[]) =>
  Math.min(
    48,
    rows
      .slice(0, WIDTH_SAMPLE_ROWS)
      .reduce(
        (max, { cells }) => Math.max(max, String(cells[i] ?? "").length),
        column.name.length + 2,
      ),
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

export function Rows({
  kind,
  columns,
  visibleColumns,
  rows,
  sorting,
  sort,
  now,
  selection,
}: RowsProps & { selection: Selection }) {
  const box = useRef<HTMLDivElement>(null);
  /** The first visible row, rounded down to a block, and how many rows fit. */
  const [view, setView] = useState({ first: 0, count: 40 });
  const isPhone = useIsPhone();
  const shown = useMemo(() => {
    const all = columns
      .map((column, i) => ({ column, i }))
      .filter(({ column }) => visibleColumns.has(column.name));
    return isPhone ? all.sort((a, b) => phoneRank(a) - phoneRank(b)) : all;
  }, [columns, visibleColumns, isPhone]);
  const template = useMemo(
    () =>
      shown
        .map(
          ({ column, i }) =>
            0.9 * widthOf(column, i, rows) +
            (column.name === "Status" ? 6 : 3.5) +
            (i === 0 ? CHECKBOX_WIDTH + (rows.some(needsBadge) ? BADGE_WIDTH : 0) : 0),
        )
        .map((width, n) =>
          isPhone && n === 0 ? `min(${width}ch, 52vw)` : `minmax(${width}ch, ${width}fr)`,
        )
        .join(" "),
    [shown, rows],
  );

  const updateViewport = () => {
    // The ResizeObserver may fire after the element is unmounted.
    if (!box.current) return;
    const { scrollTop, clientHeight } = box.current;
    const first = Math.floor(scrollTop / ROW_HEIGHT / ROWS_PER_BLOCK) * ROWS_PER_BLOCK;
    const count = Math.ceil(clientHeight / ROW_HEIGHT / ROWS_PER_BLOCK) * ROWS_PER_BLOCK;
    setView((before) =>
      before.first === first && before.count === count ? before : { first, count },
    );
  };
  useEffect(() => {
    const observer = new ResizeObserver(updateViewport);
    observer.observe(box.current!);
    return () => observer.disconnect();
  }, []);

  const from = Math.max(0, view.first - ROWS_PER_BLOCK);
  const to = Math.min(rows.length, view.first + view.count + 2 * ROWS_PER_BLOCK);
  const linkOf = ({ namespace, name }: Row) => linkTo(kind.id, namespace, name);

  const moveSelection = (step: number) => {
    const next = selection.indexAfter(step);
    selection.setCurrent(rows[next]);
    box.current!.focus();
    const { scrollTop, clientHeight } = box.current!;
    // The header covers one row at the top.
    const [above, below] = [next * ROW_HEIGHT, (next + 2) * ROW_HEIGHT - clientHeight];
    if (scrollTop > above) box.current!.scrollTop = above;
    else if (scrollTop < below) box.current!.scrollTop = below;
  };
  useKeys((key, { target }) => {
    // Let a focused button or link handle Enter and Space itself.
    const isOnControl = (target as HTMLElement).matches("a, button, summary, input");
    if (isOnControl && (key === "Enter" || key === " ")) return false;
    const page = Math.floor(box.current!.clientHeight / ROW_HEIGHT) - 2;
    const step = stepsOf(page, rows.length)[key];
    const row = selection.current();
    if (step) moveSelection(step);
    else if (key === "Enter" && row) location.hash = linkOf(row);
    else return selection.handleKey(key);
    return true;
  });
  const current = selection.current();
  const markedCount = selection.marked().length;
  return (
    <div
      ref={box}
      class="rows"
      role="region"
      aria-label={`${kind.plural}: arrow keys select a row, Enter opens it`}
      tabIndex={0}
      onScroll={updateViewport}
    >
      <div
        role="table"
        aria-label={kind.plural}
        aria-rowcount={rows.length + 1}
        style={{ "--columns": `${template} 2.5rem` }}
      >
        <div role="row" class="head" aria-rowindex={1}>
          {shown.map(({ column, i }) => (
            <div key={column.name} role="columnheader" aria-sort={sortOrder(sorting, i)}>
              {i === 0 && (
                <input
                  type="checkbox"
                  aria-label="Select all"
                  checked={markedCount === rows.length}
                  indeterminate={markedCount > 0 && markedCount < rows.length}
                  onChange={(event) => selection.mark(rows, event.currentTarget.checked)}
                />
              )}
              <SortButton column={column} i={i} sorting={sorting} sort={sort} />
            </div>
          ))}
          <div role="columnheader" class="more">
            <span class="unseen">Actions</span>
          </div>
        </div>
        <div role="rowgroup" style={{ height: `${rows.length * ROW_HEIGHT}px` }}>
          {rows.slice(from, to).map((row, i) => (
            // The key reuses the elements of rows that scroll out, which is cheaper than creating
            // new ones.
            <div
              key={(from + i) % (view.count + 3 * ROWS_PER_BLOCK)}
              role="row"
              aria-rowindex={from + i + 2}
              class={row === current ? "current" : undefined}
              onClick={() => selection.setCurrent(row)}
              style={{ top: `${(from + i) * ROW_HEIGHT}px` }}
            >
              <Cells
                kind={kind}
                selection={selection}
                row={row}
                shown={shown}
                link={linkOf(row)}
                now={now}
                isRestarted={isRestartedPod(kind, columns, row, now)}
                toneAt={(at) => cellTone(kind, columns, row, at, now)}
              />
            </div>
          ))}
        </div>
      </div>
    </div>
  );
}

/**
 * Turns the host names in an Ingress's Hosts cell into links. The cell looks like
 * "a.example,b.example,c.example + 2 more...".
 */
const hostLinks = (cell: string) =>
  cell
    .split(/(,| .*)/)
    .map((part) => (/^[a-z0-9]/.test(part) ? <IngressHost host={part} /> : part));

function Cells({
  kind,
  selection,
  row,
  shown,
  link,
  now,
  isRestarted,
  toneAt,
}: {
  kind: Kind;
  selection: Selection;
  row: Row;
  shown: readonly VisibleColumn[];
  link: string;
  now: number;
  isRestarted: boolean;
  toneAt(i: number): Tone;
}) {
  const [name, ...others] = shown;
  const isHosts = (column: Column) => kind.id === INGRESSES && column.name === "Hosts";
  return (
    <>
      <div role="cell">
        {/* A row's controls are not tab stops, because the table has the focus and keys act on its current row. */}
        <input
          type="checkbox"
          tabIndex={-1}
          aria-label={`Select ${row.name}`}
          checked={selection.isMarked(row)}
          // The row renders on its own click, which would reset the box before a change event.
          onClick={(event) => selection.mark([row], event.currentTarget.checked)}
        />
        <a href={link} tabIndex={-1}>
          {name!.column.textOf(row, now)}
        </a>
        {needsBadge(row) && <span class="badge busy">Terminating</span>}
      </div>
      {others.map(({ column, i }) => {
        const text = column.textOf(row, now);
        return (
          <div key={column.name} role="cell" class={text === "<none>" ? "soft" : toneAt(i)}>
            {column.name === "Status" && isRestarted ? (
              <RestartedStatus key={row.uid} kind={kind} row={row} now={now} />
            ) : column.name === "Status" && text ? (
              <span class={`badge ${toneAt(i) ?? ""}`}>{text}</span>
            ) : isHosts(column) ? (
              hostLinks(text)
            ) : (
              text
            )}
          </div>
        );
      })}
      <div role="cell" class="more">
        <button
          type="button"
          tabIndex={-1}
          aria-label={`Actions for ${row.name}`}
          onClick={() => selection.openMenu(row)}
        >
          <Icon name="Other" />
        </button>
      </div>
    </>
  );
}
