/** Draws a table with borders and centered headings, as calicoctl does. */
export function boxed(header: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const widths = header.map((title, i) => Math.max(title.length, ...rows.map((r) => r[i]!.length)));
  const rule = `+${widths.map((w) => "-".repeat(w + 2)).join("+")}+`;
  const middle = (text: string, width: number) => text.padStart(Math.floor((width + text.length) / 2)).padEnd(width);
  const line = (each: readonly string[], place: (text: string, width: number) => string) =>
    `| ${each.map((c, i) => place(c, widths[i]!)).join(" | ")} |`;
  return [rule, line(header, middle), rule, ...rows.map((r) => line(r, (text, width) => text.padEnd(width))), rule];
}
