// The names and messages of the built-in kinds, generated from proto/.
import rows from "./gen/kinds.json" with { type: "json" };
import { type GroupVersionKind, nameOfKind } from "./object.ts";

/** The built-in kinds, keyed by group, version and kind, as in "apps/v1/Deployment". */
export const kindRows: ReadonlyMap<string, (typeof rows)[number]> = new Map(
  rows.map((row) => [nameOfKind(row), row]),
);

/** Options and watch events of meta/v1, which are known in every group and version. */
const unversionedKinds = new Set([
  "DeleteOptions",
  "CreateOptions",
  "PatchOptions",
  "UpdateOptions",
  "ListOptions",
  "GetOptions",
  "WatchEvent",
]);

/** A kind's key in `kindRows`. The row may not exist. */
export function kindRowKey(gvk: GroupVersionKind): string {
  const name = nameOfKind(gvk);
  return !kindRows.has(name) && unversionedKinds.has(gvk.kind) ? `v1/${gvk.kind}` : name;
}
