// Builds tables from a CRD's additionalPrinterColumns.
import type { CustomResourceColumnDefinition } from "../../../api/gen/apiextensions/v1.ts";
import { type Path, PathError, parsePath } from "../../../api/jsonpath.ts";
import type { KubeObject } from "../../../api/object.ts";
import {
  type Cell,
  type Column,
  name,
  nameColumn,
  type Printer,
  timeSince,
} from "../../../api/printers/column.ts";
import { stringifyJson } from "../../../platform/bigint-json.ts";

const RFC_3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/;

const ageColumn: CustomResourceColumnDefinition = {
  name: "Age",
  type: "date",
  description: "When the object was created.",
  jsonPath: ".metadata.creationTimestamp",
};

export function tableOf(
  columns: readonly CustomResourceColumnDefinition[] = [],
): Printer<KubeObject> {
  const parsed = parseColumns(columns.length > 0 ? columns : [ageColumn]);
  return {
    columns: [nameColumn, ...parsed.map(({ column }) => columnOf(column))],
    cells: (object) => [
      name(object),
      ...parsed.map(({ column, path }) => cellOf(column.type, path, object)),
    ],
  };
}

interface ParsedColumn {
  readonly column: CustomResourceColumnDefinition;
  readonly path: Path;
}

/** As upstream, stops at the first column with an invalid path. */
function parseColumns(columns: readonly CustomResourceColumnDefinition[]): ParsedColumn[] {
  const found: ParsedColumn[] = [];
  for (const column of columns) {
    try {
      found.push({ column, path: parsePath(column.jsonPath) });
    } catch (error) {
      if (!(error instanceof PathError)) throw error;
      break;
    }
  }
  return found;
}

const columnOf = ({
  name,
  type,
  format = "",
  description,
  priority = 0,
  jsonPath,
}: CustomResourceColumnDefinition): Column => ({
  name,
  type,
  format,
  description: description || `Custom resource definition column (in JSONPath format): ${jsonPath}`,
  priority,
});

function cellOf(type: string, path: Path, object: KubeObject): Cell {
  let found: unknown[];
  try {
    found = path.find(object);
  } catch (error) {
    if (error instanceof PathError) return null;
    throw error;
  }
  if (found.length === 0) return null;
  const [value] = found;
  if (type === "string") return textOf(value);
  if (typeof value === "bigint")
    return type === "integer" || type === "number" ? (value as never) : null;
  if (type === "integer") return typeof value === "number" ? Math.trunc(value) : null;
  if (type === "number") return typeof value === "number" ? value : null;
  if (type === "boolean") return typeof value === "boolean" ? value : null;
  if (type !== "date" || typeof value !== "string") return null;
  if (value === "" || value === "null") return timeSince(undefined);
  return RFC_3339.test(value) && !Number.isNaN(Date.parse(value)) ? timeSince(value) : "<invalid>";
}

function textOf(value: unknown): string {
  if (value === null) return "<no value>";
  return typeof value === "object" ? stringifyJson(sorted(value)) : String(value);
}

/** Sorts keys, as Go does when it encodes maps. */
function sorted(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(sorted);
  return Object.fromEntries(
    Object.entries(value)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, member]) => [name, sorted(member)]),
  );
}
