// Options that make a schema library put into its JSON Schema what it would leave out, where the
// CRD would then refuse or drop a valid value.
import type { JsonSchema } from "./schema-values.ts";

interface ZodNode {
  _zod: {
    version: { major: number; minor: number };
    def: { type: string; pattern?: unknown; checks?: readonly ZodNode[] };
  };
}

/** Go writes the flags of a regular expression before it. */
function addFlags({ zodSchema, jsonSchema }: { zodSchema: ZodNode; jsonSchema: JsonSchema }): void {
  const parts = [jsonSchema, ...((jsonSchema.allOf as JsonSchema[]) ?? [])];
  for (const { _zod } of [zodSchema, ...(zodSchema._zod.def.checks ?? [])]) {
    const { pattern } = _zod.def;
    if (!(pattern instanceof RegExp)) continue;
    const flags = pattern.flags.replace(/[^ims]/g, "");
    const part = parts.find((each) => each.pattern === pattern.source);
    if (flags && part) part.pattern = `(?${flags})${pattern.source}`;
  }
}

interface ValibotStep {
  valibotSchema?: { type: string };
  valibotAction?: { type: string; requirement?: RegExp };
  jsonSchema: JsonSchema;
}

const keepUnknownFields = ({ valibotSchema, jsonSchema }: ValibotStep): JsonSchema | undefined =>
  valibotSchema?.type === "loose_object" ? { ...jsonSchema, additionalProperties: {} } : undefined;

/** Valibot calls it a date-time, but it has neither seconds nor a time zone. */
function describeLocalTime({ valibotAction, jsonSchema }: ValibotStep): JsonSchema | undefined {
  if (valibotAction?.type !== "iso_date_time") return undefined;
  const { format: _, ...rest } = jsonSchema;
  return { pattern: valibotAction.requirement?.source, ...rest };
}

/** Marks a `z.custom`, which needs a schema in its metadata. */
export const CUSTOM_TYPE = "z.custom";

const allowCustom = ({ zodSchema }: { zodSchema: ZodNode }): JsonSchema | "throw" =>
  zodSchema._zod.def.type === "custom" ? { $comment: CUSTOM_TYPE } : "throw";

export function libraryOptionsOf(schema: {
  "~standard": object;
}): Record<string, unknown> | undefined {
  const vendor: unknown = Reflect.get(schema["~standard"], "vendor");
  if (vendor === "zod") {
    // An earlier Zod would take a function to mean that every type is allowed.
    const { major = 0, minor = 0 } = (schema as Partial<ZodNode>)._zod?.version ?? {};
    return {
      override: addFlags,
      ...((major > 4 || minor >= 6) && { unrepresentable: allowCustom }),
    };
  }
  if (vendor === "valibot")
    return { overrideSchema: keepUnknownFields, overrideAction: describeLocalTime };
  return undefined;
}
