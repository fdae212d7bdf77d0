// Builds a Kind and a strategy for each version that a CRD serves.

import { compareVersions } from "../../../api/discovery/discovery.ts";
import { copy } from "../../../api/equal.ts";
import type { FeatureGates } from "../../../api/features/gates.ts";
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionSpec,
  CustomResourceDefinitionVersion,
  JSONSchemaProps,
} from "../../../api/gen/apiextensions/v1.ts";
import { definedKind, type Kind } from "../../../api/kinds/model/kind.ts";
import type { KubeObject } from "../../../api/object.ts";
import { nameInCalicoGroup } from "../../../api/rules/calico-groups.ts";
import { forbidden, methodNotAllowed, StatusError } from "../../../api/status.ts";
import { fillDefaults, type Json } from "../../../api/structural/fields.ts";
import { type CelRuleTree, compileRules } from "../../../api/structural/rules.ts";
import { isQualifiedFinalizer } from "../../../api/validation/meta.ts";
import type { Strategy } from "../../registry/registry.ts";
import { someSchema } from "../definition/walk.ts";
import {
  calicoWriteStrategy,
  ignoredFieldWarnings,
  sharedStorageStrategy,
  sharesCalicoStorage,
  storageGroupOf,
  withCalicoValueErrors,
} from "./calico.ts";
import { tableOf } from "./columns.ts";
import type { SendReview } from "./conversion.ts";
import { repairDefaulted } from "./metadata.ts";
import { valueAt } from "./paths.ts";
import { customScaleSubresource } from "./scale.ts";
import { schemaOfVersion } from "./schema.ts";
import { buildMessageSchema } from "./shape.ts";
import { validateCustomResource } from "./validate.ts";
import { createVersionConverter } from "./versions.ts";

export interface CustomKind {
  readonly info: Kind;
  readonly strategy: Strategy;
}

/** The server functions that custom kinds depend on. */
export interface CustomKindDependencies {
  /** Whether the CRD is being deleted. */
  isTerminating(): boolean;
  readonly sendReview: SendReview | undefined;
  readonly gates: FeatureGates;
}

/** Builds the kinds of a CRD. Its names must have been accepted. */
export function kindsOf(
  definition: CustomResourceDefinition,
  host: CustomKindDependencies,
): CustomKind[] {
  const { versions } = definition.spec;
  const served = versions.filter((v) => v.served);
  // A CRD without served versions needs a hidden kind for cleanup when it is deleted.
  const isHidden = served.length === 0 && definition.metadata.deletionTimestamp !== undefined;
  const byVersion = new Map<string, CustomKind>();
  const kindForVersion = (name: string): CustomKind | undefined => {
    const version = versions.find((v) => v.name === name);
    if (version && !byVersion.has(name))
      byVersion.set(name, kindOf(definition, version, host, kindForVersion));
    return byVersion.get(name);
  };
  return (isHidden ? versions.filter((v) => v.storage) : served).map(
    ({ name }) => kindForVersion(name)!,
  );
}

function kindOf(
  definition: CustomResourceDefinition,
  version: CustomResourceDefinitionVersion,
  host: CustomKindDependencies,
  kindForVersion: (name: string) => CustomKind | undefined,
): CustomKind {
  const { spec, status } = definition;
  const { group, scope } = spec;
  const {
    plural,
    singular,
    kind,
    listKind,
    shortNames = [],
    categories = [],
  } = status!.acceptedNames!;
  const schema = schemaOfVersion(spec, version);
  const { subresources = {}, selectableFields = [] } = version;
  const selectable = selectableFields.map(({ jsonPath }) => jsonPath.replace(/^\./, ""));
  let rules: { compiled: CelRuleTree | undefined } | undefined;
  const checks = {
    schema,
    scale: subresources.scale,
    /**
     * The CEL rules are compiled on the first write, because a cluster has many CRDs and uses few
     * at a time.
     */
    get rules() {
      rules ??= { compiled: compileRules(schema, true, { version: host.gates.version }) };
      return rules.compiled;
    },
  };
  const resource = { group, resource: plural };
  const shared = sharesCalicoStorage(definition);
  const storageGroup = storageGroupOf(definition);
  const info = definedKind(
    {
      group,
      version: version.name,
      kind,
      listKind: listKind ?? `${kind}List`,
      singular: singular ?? kind.toLowerCase(),
      plural,
      namespaced: scope === "Namespaced",
      shortNames,
      categories,
      storageVersion: spec.versions.find((v) => v.storage)?.name,
      subresources: (["status", "scale"] as const).filter((name) => subresources[name]),
      schema: buildMessageSchema(
        `${group.split(".").reverse().join(".")}.${version.name}.${kind}`,
        schema,
        selectable,
        () => (host.gates.has("CRDExamplesPublished") ? schema : withoutExamples(schema)),
      ),
    },
    {
      statusUpdatePreserves: "allMetadata",
      resetFields: host.gates.has("CRDStatusResetFields") ? undefined : { status: ["spec"] },
      fields: Object.fromEntries(selectable.map((path) => [path, fieldAt(path)])),
      definition,
      inVersion: (name) => kindForVersion(name)?.info,
      ...(shared
        ? { collection: `${storageGroup}/${nameInCalicoGroup(storageGroup, plural)}` }
        : {}),
      defaults(object: KubeObject) {
        fillDefaults(object as unknown as Json, schema, true);
        repairDefaulted(object as unknown as Json, schema);
      },
      warnings: ({ metadata }, old) =>
        (metadata.finalizers ?? [])
          .filter(
            (name) => !isQualifiedFinalizer(name) && !old?.metadata.finalizers?.includes(name),
          )
          .sort()
          .map(unqualifiedFinalizerWarning),
      table: tableOf(version.additionalPrinterColumns),
      ...(version.deprecated
        ? { deprecated: version.deprecationWarning ?? deprecation(spec, version.name) }
        : {}),
    },
  );
  const strategy: Strategy = {
    versions: createVersionConverter(definition, version.name, host.sendReview),
    unservedVersions: () =>
      spec.versions.filter((v) => !v.served).map(({ name }) => kindForVersion(name)!),
    ...(shared ? sharedStorageStrategy(definition, schema) : {}),
    ...calicoWriteStrategy(definition),
    validate(object, old, subresource, context, gates) {
      const { errors, warnings } = validateCustomResource(checks, object, old, subresource, gates);
      for (const text of warnings) context.warn?.(text);
      if (!shared || subresource) return errors;
      for (const text of ignoredFieldWarnings(schema, object, old)) context.warn?.(text);
      return withCalicoValueErrors(errors, kind, object, old);
    },
    authorizeWrite({ object, old }) {
      if (old || !host.isTerminating()) return;
      const message = "create not allowed while custom resource definition is terminating";
      if (host.gates.has("TerminatingCRDForbidden"))
        throw forbidden(resource, object.metadata.name ?? "", message);
      throw new StatusError({
        ...methodNotAllowed().status,
        message,
        details: { group: resource.group, kind: resource.resource },
      });
    },
    ...(subresources.scale
      ? { subresources: { scale: customScaleSubresource(subresources.scale) as never } }
      : {}),
  };
  return { info, strategy };
}

/** Before 1.36, OpenAPI has neither the examples nor the external documentation of a schema. */
function withoutExamples(schema: JSONSchemaProps | undefined): JSONSchemaProps | undefined {
  if (!schema || !someSchema(schema, (s) => "example" in s || "externalDocs" in s)) return schema;
  const stripped = copy(schema);
  someSchema(stripped, (s) => {
    delete s.example;
    delete s.externalDocs;
    return false;
  });
  return stripped;
}

const unqualifiedFinalizerWarning = (finalizer: string) =>
  `metadata.finalizers: ${JSON.stringify(finalizer)}: prefer a domain-qualified finalizer name${finalizer.includes(".") ? " including a path (/)" : ""} to avoid accidental conflicts with other finalizer writers`;

const fieldAt = (path: string) => (object: KubeObject) => {
  const value = valueAt(object, path);
  return value === undefined || value === null ? "" : String(value);
};

function deprecation(
  { group, names, versions }: CustomResourceDefinitionSpec,
  deprecated: string,
): string {
  const newer = versions
    .filter((v) => v.served && !v.deprecated && compareVersions(v.name, deprecated) < 0)
    .map((v) => v.name);
  const [newest] = newer.sort(compareVersions);
  const notice = `${group}/${deprecated} ${names.kind} is deprecated`;
  return newest === undefined ? notice : `${notice}; use ${group}/${newest} ${names.kind}`;
}
