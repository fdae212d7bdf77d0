// Warns about CRD schema features that are accepted but ineffective, such as an unrecognized
// format.
import type { FeatureGates } from "../../../api/features/gates.ts";
import type {
  CustomResourceDefinition,
  JSONSchemaProps,
} from "../../../api/gen/apiextensions/v1.ts";
import { itemsOf } from "../../../api/structural/fields.ts";
import { enforcedFormat } from "../../../api/structural/formats.ts";
import { schemasOf, toInternalSpec } from "./unified.ts";
import { someSchema } from "./walk.ts";

function warningsOf({ spec }: CustomResourceDefinition, gates: FeatureGates): string[] {
  const formats: string[] = [];
  const sets = new Set<string>();
  const visit = (schema: JSONSchemaProps) => {
    const { type, format } = schema;
    if (
      format &&
      gates.has("CRDFormatWarning") &&
      (type === "string" || gates.has("CRDNumericFormats")) &&
      !enforcedFormat(schema, gates)
    )
      formats.push(`unrecognized format ${JSON.stringify(format)}`);
    const items = schema["x-kubernetes-list-type"] === "set" ? itemsOf(schema)?.type : undefined;
    if ((items === "object" || items === "array") && gates.has("CRDSetItemsWarning"))
      sets.add(
        `x-kubernetes-list-type: set for items of type "${items}" is not supported by server-side apply or CEL validation rules`,
      );
    return false;
  };
  for (const schema of schemasOf(toInternalSpec(spec))) someSchema(schema, visit);
  return [...formats, ...[...sets].sort()];
}

/**
 * Returns a CRD's schema warnings. On update, omits the warnings that also apply to the old CRD.
 */
export function schemaWarnings(
  definition: CustomResourceDefinition,
  old: CustomResourceDefinition | undefined,
  gates: FeatureGates,
): string[] {
  const before = old ? warningsOf(old, gates) : [];
  return warningsOf(definition, gates).filter((text) => !before.includes(text));
}
