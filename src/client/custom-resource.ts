// One definition for a custom resource's CRD, type and collection.

import { deepEqual } from "../api/equal.ts";
import type {
  CustomResourceColumnDefinition,
  CustomResourceDefinition,
  CustomResourceSubresourceScale,
  JSONSchemaProps,
} from "../api/gen/apiextensions/v1.ts";
import type { Condition } from "../api/gen/meta/v1.ts";
import type { KubeObject } from "../api/object.ts";
import { checkArgument, checkOptions, type OptionRules } from "./check-arguments.ts";
import { type Collection, collection } from "./resources.ts";
import { libraryOptionsOf } from "./schema-libraries.ts";
import type { JsonSchema } from "./schema-values.ts";
import { specSchemas } from "./spec-check.ts";
import { structuralSchema } from "./structural-schema.ts";

type ToJsonSchema = (options: { target: "draft-2020-12" }) => JsonSchema;

/** A schema of any library that implements Standard JSON Schema, such as Zod or ArkType. */
export interface StandardSchema<Output> {
  readonly "~standard": {
    readonly types?: { readonly output: Output } | undefined;
    readonly jsonSchema: { readonly input: ToJsonSchema; readonly output: ToJsonSchema };
  };
}

/** The result of a conversion. It can omit a status that the other version's type accepts. */
export type Converted<Spec, Status, FromStatus> = { spec: Spec } & (FromStatus extends Status
  ? { status?: Status | undefined }
  : { status: Status | undefined });

/** The version before a `customResource`, and the conversions between the two. */
export interface PreviousVersion<Spec, Status, OldSpec, OldStatus> {
  /** Its definition, which can have a `previous` too. */
  of: CustomResource<CustomObject<OldSpec, OldStatus>>;
  up(
    old: CustomObject<NoInfer<OldSpec>, NoInfer<OldStatus>>,
  ): NoInfer<Converted<Spec, Status, OldStatus>>;
  down(
    object: CustomObject<NoInfer<Spec>, NoInfer<Status>>,
  ): NoInfer<Converted<OldSpec, OldStatus, Status>>;
  /** Whether clients can still use it. Default true. */
  served?: boolean;
  /** Whether objects are still stored as before, so that the upgrade can be undone. Default false. */
  storage?: boolean;
}

/** The argument of `customResource`. Except for the schemas, the names are those of a CRD. */
export interface CustomResourceOptions<Spec, Status, OldSpec = unknown, OldStatus = unknown> {
  group: string;
  version: string;
  kind: string;
  plural: string;
  /** Default "Namespaced". */
  scope?: "Namespaced" | "Cluster";
  spec: StandardSchema<Spec>;
  /** The fields of the status other than `conditions`, which it always has. */
  status?: StandardSchema<Status>;
  shortNames?: string[];
  categories?: string[];
  additionalPrinterColumns?: CustomResourceColumnDefinition[];
  scale?: CustomResourceSubresourceScale;
  previous?: PreviousVersion<Spec, Status, OldSpec, OldStatus>;
}

/** An object of a `customResource`. */
export interface CustomObject<Spec, Status> extends KubeObject {
  spec: Spec;
  status?: Status & { conditions?: Condition[] };
}

/** A collection that also has its CRD. */
export interface CustomResource<T> extends Collection<T> {
  readonly crd: CustomResourceDefinition;
}

/** @internal */
export type Convert = (object: KubeObject) => { spec: unknown; status?: object | undefined };

/**
 * One version of a `customResource`. All but the newest convert to and from the next.
 * @internal
 */
export interface Version {
  readonly name: string;
  readonly apiVersion: string;
  readonly schema: JSONSchemaProps;
  readonly served: boolean;
  readonly storage: boolean;
  /** The name of the next version. */
  readonly next?: string;
  readonly up?: Convert;
  readonly down?: Convert;
}

/** By CRD, which a copy of the collection still has. */
const versionsByCrd = new WeakMap<object, readonly Version[]>();

/**
 * The versions of a `customResource`, newest first. Other collections have none.
 * @internal
 */
export const versionsOf = (of: Collection): readonly Version[] =>
  versionsByCrd.get(Reflect.get(of, "crd")) ?? [];

const rules: OptionRules<CustomResourceOptions<unknown, unknown>> = {
  types: {
    group: "string",
    version: "string",
    kind: "string",
    plural: "string",
    scope: "string",
    spec: ["object", "function"],
    status: ["object", "function"],
    shortNames: "array",
    categories: "array",
    additionalPrinterColumns: "array",
    scale: "object",
    previous: "object",
  },
  isClosed: true,
};

const conditionsSchema = (): JSONSchemaProps => ({
  type: "array",
  "x-kubernetes-list-type": "map",
  "x-kubernetes-list-map-keys": ["type"],
  items: {
    type: "object",
    required: ["type", "status"],
    properties: {
      type: { type: "string" },
      status: { type: "string", enum: ["True", "False", "Unknown"] },
      reason: { type: "string" },
      message: { type: "string" },
      observedGeneration: { type: "integer", format: "int64" },
      lastTransitionTime: { type: "string", format: "date-time" },
    },
  },
});

/** The API server runs no code of the schema, so what it stores must already be the output. */
function checkNoFunction(path: string, input: JsonSchema, output: JsonSchema | undefined): void {
  if (input.type !== output?.type)
    throw new TypeError(`customResource: ${path}: a CRD cannot have a transform`);
  if (output?.default !== undefined && !deepEqual(input.default, output.default))
    throw new TypeError(`customResource: ${path}: a CRD cannot have a default that changes`);
  const membersOf = ({ properties, items, additionalProperties }: JsonSchema = {}) =>
    ({ ...(properties as object), "*": items ?? additionalProperties }) as Record<
      string,
      JsonSchema | undefined
    >;
  const outputs = membersOf(output);
  for (const [name, member] of Object.entries(membersOf(input)))
    if (member) checkNoFunction(`${path}.${name}`, member, outputs[name]);
}

function objectSchema(field: string, schema: StandardSchema<unknown>): JSONSchemaProps {
  const converter = schema?.["~standard"]?.jsonSchema;
  if (!converter)
    throw new TypeError(
      `customResource: ${field} must implement Standard JSON Schema, as z.object(…) does from Zod 4.2 on; Valibot needs toStandardJsonSchema(…)`,
    );
  const libraryOptions = libraryOptionsOf(schema);
  const options = { target: "draft-2020-12", libraryOptions } as const;
  let input: JsonSchema;
  let output: JsonSchema;
  try {
    input = converter.input(options);
    output = converter.output(options);
  } catch (cause) {
    throw new TypeError(`customResource: ${field}: ${(cause as Error).message}`, { cause });
  }
  const converted = structuralSchema(input, field);
  checkNoFunction(field, converted, structuralSchema(output, field));
  if (converted.type !== "object")
    throw new TypeError(`customResource: ${field} must describe an object`);
  return converted;
}

function rootSchema(
  options: Pick<CustomResourceOptions<unknown, unknown>, "spec" | "status">,
): JSONSchemaProps {
  const spec = objectSchema("spec", options.spec);
  const status: JSONSchemaProps = options.status
    ? objectSchema("status", options.status)
    : { type: "object" };
  status.properties = { conditions: conditionsSchema(), ...status.properties };
  // A manifest may then omit the spec, and still gets the defaults of its fields.
  if (!spec.required?.length && !spec["x-kubernetes-validations"]) spec.default ??= {};
  return { type: "object", required: ["spec"], properties: { spec, status } };
}

/** Adds the versions of `previous` to a CRD, and returns them. */
function addPrevious(
  { spec }: CustomResourceDefinition,
  previous: PreviousVersion<unknown, unknown, unknown, unknown>,
): Version[] {
  checkOptions("customResource: previous", previous, {
    types: {
      of: "object",
      up: "function",
      down: "function",
      served: "boolean",
      storage: "boolean",
    },
    isClosed: true,
  });
  const { of, up, down, served = true, storage = false } = previous;
  const [newest, ...older] = versionsOf(of ?? {});
  if (!newest) throw new TypeError("customResource: previous.of must be a customResource");
  checkArgument("customResource", "previous.up", up, "function");
  checkArgument("customResource", "previous.down", down, "function");
  const before = of.crd.spec;
  const identityOf = ({ group, scope, names }: typeof spec): string =>
    [group, scope, names.kind, names.plural].join();
  const own = spec.versions[0]!;
  if (identityOf(before) !== identityOf(spec) || before.versions.some((v) => v.name === own.name))
    throw new TypeError(
      "customResource: previous.of needs the same group, kind, plural and scope, and another version",
    );
  own.storage = !storage;
  for (const version of before.versions)
    spec.versions.push({
      ...version,
      served: served && version.served,
      storage: storage && version.storage,
    });
  // Without a webhook, the API server would only change the apiVersion, and drop fields.
  const service = { namespace: "default", name: "install-this-crd-with-manifests-of" };
  const webhook = { conversionReviewVersions: ["v1"], clientConfig: { service } };
  spec.conversion = { strategy: "Webhook", webhook };
  return [{ ...newest, next: own.name, up: up as Convert, down: down as Convert }, ...older];
}

/**
 * Defines a custom resource. Pass the result wherever a kind is expected, and apply its `crd`.
 * `ObjectOf<typeof result>` is the type of its objects.
 * @throws TypeError for a schema that a CRD cannot express
 */
export function customResource<Spec, Status = unknown, OldSpec = unknown, OldStatus = unknown>(
  options: CustomResourceOptions<Spec, Status, OldSpec, OldStatus>,
): CustomResource<CustomObject<Spec, Status>> {
  checkOptions("customResource", options, rules);
  for (const name of ["group", "version", "kind", "plural"] as const)
    checkArgument("customResource", name, options?.[name], "string");
  const { group, version, kind, plural, scope = "Namespaced", shortNames, categories } = options;
  if (scope !== "Namespaced" && scope !== "Cluster")
    throw new TypeError(`customResource: scope must be "Namespaced" or "Cluster": got ${scope}`);
  const schema = rootSchema(options);
  const crd: CustomResourceDefinition = {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: `${plural}.${group}` },
    spec: {
      group,
      scope,
      names: { kind, plural, shortNames, categories },
      versions: [
        {
          name: version,
          served: true,
          storage: true,
          subresources: { status: {}, scale: options.scale },
          additionalPrinterColumns: options.additionalPrinterColumns,
          schema: { openAPIV3Schema: schema },
        },
      ],
    },
  };
  const { previous } = options as CustomResourceOptions<unknown, unknown>;
  const older = previous ? addPrevious(crd, previous) : [];
  const versions = [{ name: version, apiVersion: `${group}/${version}`, schema }, ...older];
  versionsByCrd.set(
    crd,
    crd.spec.versions.map(({ served, storage }, i) => ({ ...versions[i]!, served, storage })),
  );
  specSchemas.set(crd, options.spec);
  return { ...collection<CustomObject<Spec, Status>>(group, version, plural, kind, scope), crd };
}
