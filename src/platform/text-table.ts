// Tables for a terminal. All rows of a table have the same length.
import { singleLine } from "./output.ts";

type Row = readonly string[];

const widthsOf = (rows: readonly Row[]): number[] =>
  rows[0]!.map((_, i) => rows.reduce((width, row) => Math.max(width, row[i]!.length), 0));

/**
 * Aligns the cells in columns, as kubectl does.
 * @param minWidth of a column, without the three spaces after it
 */
export function formatColumns(table: readonly Row[], minWidth = 0): string {
  const rows = table.map((row) => row.map(singleLine));
  const widths = widthsOf(rows).map((width) => Math.max(width, minWidth));
  const lines = rows.map((row) => row.map((cell, i) => cell.padEnd(widths[i]!)).join("   "));
  return lines.map((line) => line.trimEnd()).join("\n");
}

/** Draws borders and centers the headings, as etcdutl and calicoctl do. */
export function formatBorderedTable(
  header: Row,
  rows: readonly Row[],
  align: "left" | "right",
): string {
  const widths = widthsOf([header, ...rows]);
  const rule = `+${widths.map((width) => "-".repeat(width + 2)).join("+")}+`;
  const line = (row: Row) =>
    `| ${row.map((cell, i) => (align === "left" ? cell.padEnd(widths[i]!) : cell.padStart(widths[i]!))).join(" | ")} |`;
  const centered = header.map((title, i) =>
    title.padStart(Math.floor((widths[i]! + title.length) / 2)).padEnd(widths[i]!),
  );
  return [rule, line(centered), rule, ...rows.map(line), rule].join("\n");
}
