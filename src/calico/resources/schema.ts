// Helpers for writing Calico's CRD schemas.
import {
  ALSO_SERVED_AS_ANNOTATION,
  CRD_V1,
  IGNORED_FIELD_DESCRIPTION,
} from "../../api/rules/calico-groups.ts";

export type Schema = Record<string, unknown>;

export const text = (overrides: Schema = {}): Schema => ({ type: "string", ...overrides });
export const flag: Schema = { type: "boolean" };
export const integer = (minimum?: number, maximum?: number): Schema => ({
  type: "integer",
  format: "int64",
  ...(minimum === undefined ? {} : { minimum }),
  ...(maximum === undefined ? {} : { maximum }),
});
export const object = (properties: Record<string, Schema>, overrides: Schema = {}): Schema => ({
  type: "object",
  properties,
  ...overrides,
});
export const mapOf = (values: Schema): Schema => ({ type: "object", additionalProperties: values });
export const list = (items: Schema, overrides: Schema = {}): Schema => ({
  type: "array",
  items,
  "x-kubernetes-list-type": "atomic",
  ...overrides,
});
export const celValidations = (...rules: [rule: string, message: string][]): Schema => ({
  "x-kubernetes-validations": rules.map(([rule, message]) => ({ rule, message })),
});

export const intOrString = (pattern: string): Schema => ({
  "x-kubernetes-int-or-string": true,
  anyOf: [{ type: "integer" }, { type: "string" }],
  pattern,
});
export const conditions: Schema = list(
  object({
    type: text(),
    status: text(),
    reason: text(),
    message: text(),
    lastTransitionTime: text(),
    observedGeneration: integer(),
  }),
);

/** Fields that only tune upstream's programs. kubun's API server accepts them with a warning. */
export const ignored = (schema: Schema, ...names: readonly string[]): Record<string, Schema> =>
  Object.fromEntries(
    names.map((name) => [name, { ...schema, description: IGNORED_FIELD_DESCRIPTION }]),
  );

type Value = string | boolean;
const supportedValues = new WeakMap<object, readonly Value[]>();

/**
 * A field of a feature that kubun lacks. It stays in the schema, because pruning it would silently
 * change what an object means.
 * @param values the accepted values (case-insensitive), which leave the feature disabled. If none
 *   are given, the field must be absent.
 */
export function unsupported(feature: string, schema: Schema, ...values: readonly Value[]): Schema {
  const isText = schema.type === "string";
  const tests = values.map((value) =>
    typeof value === "string"
      ? `self.lowerAscii() == '${value.toLowerCase()}'`
      : `self == ${value}`,
  );
  const advice =
    values.length > 0 && values[0] !== ""
      ? `remove this field or set it to ${values[0]}`
      : "remove this field";
  const message = `kubun does not support ${feature}: ${advice}`;
  const field = {
    ...schema,
    ...(isText ? { maxLength: 1024 } : {}),
    description: message,
    ...celValidations([tests.join(" || ") || "false", message]),
  };
  supportedValues.set(field, values);
  return field;
}

export const isIgnored = (schema: { description?: unknown }): boolean =>
  schema.description === IGNORED_FIELD_DESCRIPTION;

/** Whether kubun's CRDs reject this value of a field. */
export const isUnsupported = (schema: object, value: unknown): boolean =>
  supportedValues
    .get(schema)
    ?.every((allowed) => String(allowed).toLowerCase() !== String(value).toLowerCase()) ?? false;

/** Whether a field has no effect beyond its default, so that no code reads it. */
export const isIgnoredOrUnsupported = (schema: object): boolean =>
  isIgnored(schema) || supportedValues.has(schema);

const GROUP = "projectcalico.org";

/**
 * CRD annotations that make kubun's API server also serve the kind under crd.projectcalico.org/v1.
 */
export const alsoServedAsV1Annotations: Readonly<Record<string, string>> = {
  [ALSO_SERVED_AS_ANNOTATION]: CRD_V1,
};

export interface Column {
  name: string;
  type: string;
  jsonPath: string;
}

export interface CrdOptions {
  plural?: string;
  status?: Schema;
  columns?: readonly Column[];
  /** Defaults to projectcalico.org. */
  group?: string;
  version?: string;
  shortNames?: readonly string[];
  annotations?: Readonly<Record<string, string>>;
  optionalSpec?: boolean;
}

/** Builds the CRD of a cluster-scoped kind. */
export function clusterScopedCrd(kind: string, spec: Schema, options: CrdOptions = {}) {
  const singular = kind.toLowerCase();
  const {
    plural = `${singular}s`,
    status,
    columns = [],
    optionalSpec = false,
    annotations = alsoServedAsV1Annotations,
  } = options;
  const { group = GROUP, version = "v3", shortNames } = options;
  const properties = {
    apiVersion: text(),
    kind: text(),
    metadata: { type: "object" },
    spec,
    ...(status ? { status } : {}),
  };
  return {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: `${plural}.${group}`, annotations },
    spec: {
      group,
      scope: "Cluster",
      names: {
        kind,
        plural,
        singular,
        listKind: `${kind}List`,
        ...(shortNames ? { shortNames } : {}),
      },
      versions: [
        {
          name: version,
          served: true,
          storage: true,
          schema: {
            openAPIV3Schema: object(properties, optionalSpec ? {} : { required: ["spec"] }),
          },
          ...(status ? { subresources: { status: {} } } : {}),
          ...(columns.length > 0 ? { additionalPrinterColumns: columns } : {}),
        },
      ],
    },
  };
}
