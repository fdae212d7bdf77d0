// Selects the schema of a CRD version.
import type { CustomResourceDefinitionSpec, CustomResourceDefinitionVersion, JSONSchemaProps } from "../../../api/gen/apiextensions/v1.ts";
import { isStructural } from "../definition/schema.ts";

/**
 * Returns undefined if objects keep all fields. That includes a non-structural schema that an earlier release accepted,
 * which the CRD's status reports.
 */
export const schemaOfVersion = (
  { preserveUnknownFields }: CustomResourceDefinitionSpec,
  { schema }: CustomResourceDefinitionVersion,
): JSONSchemaProps | undefined => {
  const { openAPIV3Schema } = schema ?? {};
  return openAPIV3Schema && !preserveUnknownFields && isStructural(openAPIV3Schema) ? openAPIV3Schema : undefined;
};
