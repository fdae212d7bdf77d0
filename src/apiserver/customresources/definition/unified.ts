// Converts a CRD to upstream's internal form, in which fields that all versions share are at the
// top level. The field paths in validation errors refer to this form.
import { deepEqual } from "../../../api/equal.ts";
import type {
  CustomResourceDefinitionSpec,
  CustomResourceDefinitionVersion,
  JSONSchemaProps,
} from "../../../api/gen/apiextensions/v1.ts";

type Common = Pick<
  CustomResourceDefinitionVersion,
  "schema" | "subresources" | "additionalPrinterColumns" | "selectableFields"
>;

export interface InternalCrdSpec extends CustomResourceDefinitionSpec {
  readonly common: Common;
}

const shared = ["schema", "subresources", "additionalPrinterColumns", "selectableFields"] as const;

export function toInternalSpec(spec: CustomResourceDefinitionSpec): InternalCrdSpec {
  const { versions = [] } = spec;
  const common: Record<string, unknown> = {};
  const own = versions.map((version) => ({ ...version }));
  for (const name of shared) {
    if (!versions.every((v) => deepEqual(v[name], versions[0]![name]))) continue;
    common[name] = versions[0]?.[name];
    for (const version of own) delete version[name];
  }
  return { ...spec, versions: own, common };
}

/** Lists a CRD's schemas. A schema that all versions share appears once. */
export const schemasOf = ({ common, versions }: InternalCrdSpec): JSONSchemaProps[] =>
  [common, ...versions].flatMap(({ schema }) => schema?.openAPIV3Schema ?? []);
