/** @jsxImportSource preact */
// All objects of a kind.

import { useEffect, useLayoutEffect, useMemo, useState } from "preact/hooks";
import type { Usage } from "../../../api/rules/machines.ts";
import { usageKey, useUsage } from "../client/metrics.ts";
import { usePermissions } from "../client/permissions.ts";
import { type Table, watchTable } from "../client/watch-table.ts";
import { type ColumnDefinition, columnsOf, type Row, sortRows } from "../model/cells.ts";
import { filterRows } from "../model/filter.ts";
import { type Kind, titleOf } from "../model/kind.ts";
import { mebibytes, millicores } from "../model/text.ts";
import { useNow } from "../ui/now.ts";
import { Alert, FilterField } from "../ui/parts.tsx";
import { saveListSettings, setQuery } from "../ui/route.ts";
import type { Sorting } from "./cells.tsx";
import { ColumnPicker, useColumns } from "./columns.tsx";
import { EventRows } from "./event-rows.tsx";
import { Rows } from "./rows.tsx";
import { SelectionBar, useSelection } from "./selection.tsx";

const usageColumns: readonly ColumnDefinition[] = [
  {
    name: "CPU",
    type: "string",
    description: "CPU usage in millicores, as kubectl top reports it.",
    priority: 0,
  },
  {
    name: "Memory",
    type: "string",
    description: "Memory working set, as kubectl top reports it.",
    priority: 0,
  },
];

function withUsage(row: Row, usage: ReadonlyMap<string, Usage>): Row {
  const used = usage.get(usageKey(row));
  return {
    ...row,
    cells: [...row.cells, ...(used ? [millicores(used.cpu), mebibytes(used.memory)] : [])],
  };
}

const create = { verb: "create" };

export function TableView({ kind, query }: { kind: Kind; query: URLSearchParams }) {
  const namespace = (kind.namespaced && query.get("namespace")) || undefined;
  const filter = query.get("filter") ?? "";
  /** The name of the sort column, prefixed with "-" for descending order. */
  const sort = query.get("sort") ?? "";
  const [table, setTable] = useState<Table>({ columns: [], rows: new Map(), loading: true });
  const usage = useUsage(kind.id, namespace);
  const now = useNow();

  useLayoutEffect(() => saveListSettings(kind, { filter, sort }), [kind, filter, sort]);
  useEffect(() => {
    const abortController = new AbortController();
    setTable({ columns: [], rows: new Map(), loading: true });
    void watchTable(kind, namespace, abortController.signal, setTable);
    return () => abortController.abort();
  }, [kind, namespace]);

  const { all, columns } = useMemo(() => {
    const isMeasured = usage !== undefined && table.columns.length > 0;
    const all = Array.from(table.rows.values(), (row) => (usage ? withUsage(row, usage) : row));
    return {
      all,
      columns: columnsOf([...table.columns, ...(isMeasured ? usageColumns : [])], all),
    };
  }, [table, usage]);
  const sorting = {
    column: Math.max(
      0,
      columns.findIndex(({ name }) => name === sort.replace(/^-/, "")),
    ),
    descending: sort.startsWith("-"),
  };
  const { rows: matching, problem: filterProblem } = useMemo(
    () => filterRows({ rows: all, columns, now }, filter),
    // A filter can depend on ages.
    [all, filter, filter && Math.floor(now / 10_000)],
  );
  const rows = useMemo(() => {
    const column = columns[sorting.column];
    return column ? sortRows(matching, column, sorting.descending) : matching;
  }, [matching, sort]);
  const total = table.rows.size;
  const [visibleColumns, setVisibleColumns] = useColumns(kind, columns);
  const permissions = usePermissions(kind, [create], namespace);
  const selection = useSelection(kind, rows);
  useLayoutEffect(() => selection.setCurrent(undefined), [kind, namespace, filter]);
  const sortBy = ({ column, descending }: Sorting) =>
    setQuery({ sort: `${descending ? "-" : ""}${columns[column]!.name}` });
  const list = { kind, columns, visibleColumns, rows, sorting, sort: sortBy, now };
  const leaveFilter = (event: KeyboardEvent & { currentTarget: HTMLElement }) => {
    if (
      !(event.target as HTMLElement).matches("[type=search]") ||
      (event.key !== "Enter" && event.key !== "ArrowDown")
    )
      return;
    event.preventDefault();
    event.currentTarget.querySelector<HTMLElement>(".rows")?.focus();
  };
  if (table.problem?.code === 403)
    return (
      <section class="view" aria-labelledby="title">
        <h1 id="title">{titleOf(kind)}</h1>
        <Alert of={table.problem} />
      </section>
    );
  return (
    <section class="view" aria-labelledby="title" onKeyDown={leaveFilter}>
      <div class="bar">
        <h1 id="title">{titleOf(kind)}</h1>
        <span role="status">
          {rows.length === total ? total : `${rows.length} of ${total}`}
          {table.loading ? " …" : ""}
        </span>
        <div class="actions">
          <FilterField value={filter} placeholder="Filter: web, app=web" />
          <ColumnPicker
            columns={columns}
            visibleColumns={visibleColumns}
            onChange={setVisibleColumns}
          />
          {kind.verbs.includes("create") &&
            kind.id !== "events" &&
            (!permissions.allows(create) ? (
              <button type="button" disabled title={permissions.refusal(create)}>
                Create
              </button>
            ) : (
              <a
                class="button main"
                href={`#/${kind.id}?${new URLSearchParams({ namespace: namespace ?? "", new: "" })}`}
              >
                Create
              </a>
            ))}
        </div>
      </div>
      <Alert of={table.problem} />
      {rows.length === 0 && !table.loading && !table.problem && (
        <p class="card empty">
          {(total > 0 && filterProblem) ||
            `No ${titleOf(kind)} ${total > 0 ? "match the filter" : namespace ? `in namespace ${namespace}` : "in this cluster"}.`}
        </p>
      )}
      {rows.length > 0 &&
        (kind.id === "events" ? (
          <EventRows {...list} />
        ) : (
          <>
            <Rows {...list} selection={selection} />
            <SelectionBar kind={kind} selection={selection} />
          </>
        ))}
      {selection.dialog}
    </section>
  );
}
