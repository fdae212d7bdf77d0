// Generates the ClusterSpec's schema and its table of fields. Run it to update both.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { settingRows } from "../../src/cluster/model/spec.ts";
import { flagOf } from "../../src/cluster/spec/changes.ts";
import { specSchema } from "../../src/cmd/cluster/up/schema.ts";

const root = join(import.meta.dirname, "../..");
const SCHEMA = "docs/cluster-spec.schema.json";

interface Page {
  file: string;
  before: string;
  after: string;
}

function page(name: string, update: (before: string) => string): Page {
  const before = readFileSync(join(root, name), "utf8");
  return { file: join(root, name), before, after: update(before) };
}

/** Replaces the lines between "<!-- NAME -->" and "<!-- end -->". */
function withPart(text: string, name: string, lines: readonly string[]): string {
  const start = `<!-- ${name} -->`;
  const end = "<!-- end -->";
  return text.replace(new RegExp(`${start}.*?${end}`, "s"), () =>
    [start, ...lines, end].join("\n"),
  );
}

/** Returns each page's current and regenerated text. */
export function specPages(): Page[] {
  const rows = settingRows
    .map(([key, row]) => ({ ...row, flag: flagOf(key) }))
    .toSorted((a, b) => a.field.localeCompare(b.field))
    .map(
      ({ field, flag, hidden, change }) =>
        `| \`${field}\` | ${hidden ? "" : `\`--${flag}\``} | ${change === "restart" ? "default" : "kept"} |`,
    );
  const table = ["| Field | Flag | If the file leaves it out |", "| --- | --- | --- |", ...rows];
  return [
    page(SCHEMA, () => `${JSON.stringify(specSchema(), null, 2)}\n`),
    page("docs/reference/cluster-spec.md", (before) => withPart(before, "fields", table)),
  ];
}

if (import.meta.main) for (const { file, after } of specPages()) writeFileSync(file, after);
