// The JSON Schema of a ClusterSpec file.
import type { Flag } from "../model/flags.ts";
import { API_VERSION, allFlags, type Field, fields, KIND, nested } from "./fields.ts";

function typeOf({ boolean, choices, fallback, placeholder }: Flag<unknown>): Record<string, unknown> {
  if (boolean) return { type: "boolean" };
  if (choices) return { enum: choices };
  if (Array.isArray(fallback)) return { type: "array", items: { type: "string" } };
  return { type: typeof fallback === "number" && placeholder !== "DURATION" ? "integer" : "string" };
}

export const schemaOf = ({ flag, schema }: Field): Readonly<Record<string, unknown>> => schema ?? typeOf(allFlags[flag]!);

export function specSchema(): object {
  const properties = fields.map((field) => [field.field, { description: allFlags[field.flag]!.help, ...schemaOf(field) }] as const);
  const section = (members: object) => ({ type: "object", additionalProperties: false, properties: members });
  return {
    $schema: "http://json-schema.org/draft-07/schema#",
    title: KIND,
    description: "A cluster for 'kubun up --config'",
    required: ["apiVersion", "kind"],
    ...nested([["apiVersion", { const: API_VERSION }], ["kind", { const: KIND }], ...properties], section),
  };
}
