// The JSON Schema of a ClusterSpec file.

import type { Setting } from "../../../cluster/model/setting.ts";
import { settingRows } from "../../../cluster/model/spec.ts";
import type { Flag } from "../../model/flags.ts";

export const API_VERSION = "kubun.dev/v1alpha1";
export const KIND = "ClusterSpec";

/**
 * Builds a nested object from dotted paths: ["a.b", 1] becomes { a: { b: 1 } }. `section` wraps the
 * members of each level.
 */
export function nestByPath(
  entries: readonly (readonly [string, unknown])[],
  section: (members: object) => object = (members) => members,
): object {
  const groups = Map.groupBy(entries, ([path]) => path.split(".")[0]!);
  const members = [...groups].map(([name, group]) => {
    const leaf = group.find(([path]) => path === name);
    return [
      name,
      leaf
        ? leaf[1]
        : nestByPath(
            group.map(([path, value]) => [path.slice(name.length + 1), value]),
            section,
          ),
    ];
  });
  return section(Object.fromEntries(members));
}

function typeOf({
  boolean,
  choices,
  fallback,
  placeholder,
}: Flag<unknown>): Record<string, unknown> {
  if (boolean) return { type: "boolean" };
  if (choices) return { enum: choices };
  if (Array.isArray(fallback)) return { type: "array", items: { type: "string" } };
  return {
    type: typeof fallback === "number" && placeholder !== "DURATION" ? "integer" : "string",
  };
}

export const schemaOf = (row: Setting<unknown>): Readonly<Record<string, unknown>> =>
  row.schema ?? typeOf(row);

export function specSchema(): object {
  const properties = settingRows.map(
    ([, row]) => [row.field, { description: row.help, ...schemaOf(row) }] as const,
  );
  const section = (members: object) => ({
    type: "object",
    additionalProperties: false,
    properties: members,
  });
  return {
    $schema: "http://json-schema.org/draft-07/schema#",
    title: KIND,
    description: "A cluster for --config of 'kubun up'",
    required: ["apiVersion", "kind"],
    ...nestByPath(
      [["apiVersion", { const: API_VERSION }], ["kind", { const: KIND }], ...properties],
      section,
    ),
  };
}
