import { singleLine } from "./output.ts";
/** Rows of the same length, as columns for a terminal. */
export function columns(table: string[][]): string {
  const rows = table.map((row) => row.map(singleLine));
  const widths = rows[0]!.map((_, i) => rows.reduce((width, row) => Math.max(width, row[i]!.length), 0));
  return rows
    .map((r) =>
      r
        .map((c, i) => c.padEnd(widths[i]!))
        .join("   ")
        .trimEnd(),
    )
    .join("\n");
}
