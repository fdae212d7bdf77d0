// Serves each Calico kind in both projectcalico.org and crd.projectcalico.org, backed by the same
// stored objects.

import { copy, deepEqual, deepFreeze } from "../../../api/equal.ts";
import type {
  CustomResourceDefinition,
  JSONSchemaProps,
} from "../../../api/gen/apiextensions/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { setCalicoDefaults, withImplicitTypes } from "../../../api/rules/calico-defaults.ts";
import {
  ALSO_SERVED_AS_ANNOTATION,
  CALICO_V1_GROUP,
  CALICO_V3_GROUP,
  convertToCalicoGroup,
  crdNameInOtherGroup,
  IGNORED_FIELD_DESCRIPTION,
  nameInCalicoGroup,
  STORAGE_GROUP_ANNOTATION,
  unpackMetadata,
} from "../../../api/rules/calico-groups.ts";
import { calicoValueErrors } from "../../../api/rules/calico-validation.ts";
import type { FieldError } from "../../../api/status.ts";
import {
  dropNulls,
  fillDefaults,
  type Json,
  prune,
  prunedForStorage,
} from "../../../api/structural/fields.ts";
import { writeErrors } from "../../../api/validation/calico-write-rules.ts";
import type { MutableObject } from "../../model/object.ts";
import type { Strategy } from "../../registry/registry.ts";

/** Returns the API group under which a CRD's objects are stored. */
export const storageGroupOf = ({ metadata, spec }: CustomResourceDefinition): string =>
  (crdNameInOtherGroup(metadata.name!) && metadata.annotations?.[STORAGE_GROUP_ANNOTATION]) ||
  spec.group;

export const sharesCalicoStorage = ({
  metadata: { name, annotations = {} },
}: CustomResourceDefinition): boolean =>
  crdNameInOtherGroup(name!) !== undefined &&
  (ALSO_SERVED_AS_ANNOTATION in annotations || STORAGE_GROUP_ANNOTATION in annotations);

/**
 * Synthesizes a crd.projectcalico.org/v1 CRD from a projectcalico.org/v3 CRD. It is used while no
 * real v1 CRD exists.
 */
export function synthesizeV1Crd(
  definition: CustomResourceDefinition,
): CustomResourceDefinition | undefined {
  const { metadata, spec } = definition;
  if (spec.group !== CALICO_V3_GROUP || !metadata.annotations?.[ALSO_SERVED_AS_ANNOTATION])
    return undefined;
  const kind = nameInCalicoGroup(CALICO_V1_GROUP, spec.names.kind);
  const names = {
    kind,
    listKind: `${kind}List`,
    singular: kind.toLowerCase(),
    plural: nameInCalicoGroup(CALICO_V1_GROUP, spec.names.plural),
  };
  const version = { ...spec.versions.find((v) => v.storage)!, name: "v1" };
  if (kind === "BlockAffinity") {
    version.schema = copy(version.schema);
    const fields = version.schema?.openAPIV3Schema?.properties?.spec?.properties;
    if (fields) fields.deleted = { type: "string" };
  }
  // Upstream's calico-node writes this kind's status through the main resource, not the status
  // subresource.
  if (kind === "CalicoNodeStatus") delete version.subresources;
  return {
    ...definition,
    metadata: {
      ...metadata,
      name: crdNameInOtherGroup(metadata.name!)!,
      annotations: { [STORAGE_GROUP_ANNOTATION]: storageGroupOf(definition) },
    },
    spec: { ...spec, group: CALICO_V1_GROUP, names, versions: [version] },
    status: { acceptedNames: names },
  };
}

/** Upstream's mutating admission policies apply only to projectcalico.org/v3. */
export function calicoWriteStrategy(definition: CustomResourceDefinition): Strategy {
  const { group, names } = definition.spec;
  const isShared = sharesCalicoStorage(definition);
  if (!isShared && group !== CALICO_V3_GROUP) return {};
  const prepare = (object: MutableObject, isNew: boolean): void => {
    if (isShared) object.metadata = unpackMetadata(object.metadata);
    if (group !== CALICO_V3_GROUP) return;
    // Decoding shares the unchanged parts with the stored object.
    if (object.spec) object.spec = copy(object.spec);
    setCalicoDefaults(names.kind, object, isNew);
  };
  return {
    prepareCreate: (object) => prepare(object, true),
    prepareUpdate: (object) => prepare(object, false),
  };
}

export function sharedStorageStrategy(
  definition: CustomResourceDefinition,
  schema: JSONSchemaProps | undefined,
): Strategy {
  const { group } = definition.spec;
  const convertLocally = (stored: KubeObject): KubeObject => {
    // Objects stored before the two groups shared storage still keep their labels in Calico's
    // metadata annotation.
    const object = copy({
      ...convertToCalicoGroup(
        group,
        group === CALICO_V3_GROUP ? withImplicitTypes(stored) : stored,
      ),
      metadata: unpackMetadata(stored.metadata),
    }) as KubeObject;
    object.metadata.generation ??= 1;
    if (schema) {
      prune(object as unknown as Json, schema);
      dropNulls(object as unknown as Json, schema);
    }
    fillDefaults(object as unknown as Json, schema);
    return deepEqual(object, stored) ? stored : deepFreeze(object);
  };
  return {
    versions: {
      convertLocally,
      toStorage: (object) =>
        convertToCalicoGroup(
          storageGroupOf(definition),
          prunedForStorage(object, schema),
        ) as MutableObject,
    },
  };
}

/** Returns a warning for each field that the write sets or changes but that kubun ignores. */
export function ignoredFieldWarnings(
  schema: JSONSchemaProps | undefined,
  value: unknown,
  old: unknown,
  path = "",
): string[] {
  if (value === undefined || value === null || !schema || deepEqual(value, old)) return [];
  if (schema.description === IGNORED_FIELD_DESCRIPTION)
    return [`${path}: accepted, but has no effect in kubun`];
  const at = (parent: unknown, name: string) =>
    (parent as Record<string, unknown> | undefined)?.[name];
  return Object.entries(schema.properties ?? {}).flatMap(([name, inner]) =>
    ignoredFieldWarnings(inner, at(value, name), at(old, name), path ? `${path}.${name}` : name),
  );
}

/** The stored object's errors are left out, so that it can be repaired step by step. */
function newWriteErrors(
  kind: string,
  object: KubeObject,
  old: KubeObject | undefined,
): FieldError[] {
  const v3Kind = nameInCalicoGroup(CALICO_V3_GROUP, kind);
  const known = new Set(Array.from(old ? writeErrors(v3Kind, old, old) : [], (e) => e.message));
  return [...writeErrors(v3Kind, object, old)].filter(({ message }) => !known.has(message));
}

/** Adds the checks of Calico's API server, which explain more than a pattern does. */
export function withCalicoValueErrors(
  schemaErrors: readonly FieldError[],
  kind: string,
  object: KubeObject,
  old: KubeObject | undefined,
): FieldError[] {
  const errors = [
    ...calicoValueErrors(kind, object, old),
    ...(schemaErrors.length === 0 ? newWriteErrors(kind, object, old) : []),
  ];
  const fields = new Set(errors.map(({ field }) => field));
  return [...errors, ...schemaErrors.filter(({ field }) => !fields.has(field))];
}
