/** @jsxImportSource preact */
// The list of events, whose messages are too long for rows of one line.
import { useState } from "preact/hooks";
import type { Column, Row } from "../model/cells.ts";
import { ObjectLink } from "../ui/parts.tsx";
import { linkTo } from "../ui/route.ts";
import { ScrollArea } from "../ui/scroll-area.tsx";
import { type RowsProps, SortButton, sortOrder } from "./cells.tsx";

const PAGE_SIZE = 200;

function Cell({ column, row, i, now }: { column: Column; row: Row; i: number; now: number }) {
  const text = column.textOf(row, now);
  if (column.name === "Object") {
    const [kind, ...name] = text.split("/");
    return <ObjectLink to={{ kind, name: name.join("/") }} namespace={row.namespace} withKind />;
  }
  if (i === 0) return <a href={linkTo("events", row.namespace, row.name)}>{text}</a>;
  return column.name === "Type" ? (
    <span class={text === "Warning" ? "badge bad" : "badge"}>{text}</span>
  ) : (
    text
  );
}

export function EventRows({ columns, visibleColumns, rows, sorting, sort, now }: RowsProps) {
  const [limit, setLimit] = useState(PAGE_SIZE);
  const shown = columns
    .map((column, i) => ({ column, i }))
    .filter(({ column }) => visibleColumns.has(column.name));
  return (
    <div class="card">
      <ScrollArea label="Table of events">
        <table>
          <thead>
            <tr>
              {shown.map(({ column, i }) => (
                <th key={i} scope="col" aria-sort={sortOrder(sorting, i)}>
                  <SortButton column={column} i={i} sorting={sorting} sort={sort} />
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.slice(0, limit).map((row) => (
              <tr key={row.uid}>
                {shown.map(({ column, i }) => (
                  <td key={i} class={column.name === "Message" ? "message" : undefined}>
                    <Cell column={column} row={row} i={i} now={now} />
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </ScrollArea>
      {rows.length > limit && (
        <button type="button" onClick={() => setLimit(limit + PAGE_SIZE)}>
          Show more
        </button>
      )}
    </div>
  );
}
