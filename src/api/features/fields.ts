// Drops the fields of disabled features from a write, unless the stored object already has them
// (dropDisabledFields in upstream's strategies).

import type * as coreV1 from "../gen/core/v1.ts";
import { type FieldSchema, type MessageSchema, reachableMessages } from "../schema.ts";
import type { FeatureGates } from "./gates.ts";
import { dropFromPodSpec, hasDisabledPodFeatures } from "./pod-spec.ts";
import { unimplementedGates } from "./table.ts";

type Json = Record<string, unknown>;

/** Gated fields that are never dropped, each with the reason. */
export const keptFields: Readonly<Record<string, string>> = {
  "AllocationResult.allocationTimestamp": "upstream drops only the binding conditions",
  "ContainerStatus.allocatedResources":
    "upstream asks InPlacePodVerticalScaling instead, which can't be off",
  "ContainerStatus.stopSignal": "the kubelet reports what the runtime says",
  "DeviceRequestAllocationResult.tolerations": "upstream drops only those of the requests",
  "ListMeta.shardInfo": "only the server writes it",
  "ListOptions.shardSelector": "a parameter of a request",
  "NodeRuntimeHandlerFeatures.userNamespaces":
    "upstream drops handlers only where RecursiveReadOnlyMounts is off too, and it can't be",
  "NodeStatus.runtimeHandlers":
    "upstream drops them only where RecursiveReadOnlyMounts is off too, and it can't be",
  "PodLogOptions.stream": "a parameter of a request, which the log's reader refuses",
  "PodSpec.podNetwork":
    "without it an isolated pod would join the pod network, so validation refuses it",
  "SeccompProfile.oci": "validation refuses the type that it belongs to",
  "TokenRequestSpec.attestations": "the request is not stored, and tokens have no attestations",
};

const keptUntil135: readonly string[] = [
  "DeviceConstraint.distinctAttribute",
  "DeviceSubRequest.tolerations",
  "ExactDeviceRequest.tolerations",
];

function isKept(name: string, gates: FeatureGates): boolean {
  if (gates.has("DeviceRequestFieldsDropped")) return name in keptFields;
  return (
    keptUntil135.includes(name) ||
    (name in keptFields && name !== "AllocationResult.allocationTimestamp")
  );
}

/**
 * Fields whose parent struct is dropped with them. "always" is for an object reference, which would
 * point to a different object without the field. "empty" drops the parent only if it has no other
 * fields.
 */
const parents: Readonly<Record<string, "always" | "empty">> = {
  "TypedObjectReference.namespace": "always",
  "Lifecycle.stopSignal": "empty",
};

/** Fields that are dropped only from one kind, and not from templates of that kind. */
const onlyIn: Readonly<Record<string, string>> = {
  "TypedObjectReference.namespace": "k8s.io.api.core.v1.PersistentVolumeClaim",
  "PersistentVolumeClaimSpec.volumeAttributesClassName": "k8s.io.api.core.v1.PersistentVolumeClaim",
  "PersistentVolumeClaimStatus.currentVolumeAttributesClassName":
    "k8s.io.api.core.v1.PersistentVolumeClaim",
  "PersistentVolumeClaimStatus.modifyVolumeStatus": "k8s.io.api.core.v1.PersistentVolumeClaim",
  "PersistentVolumeSpec.volumeAttributesClassName": "k8s.io.api.core.v1.PersistentVolume",
};

/**
 * Returns a field's name with its message's name as a prefix, such as "ContainerStatus.stopSignal".
 */
export const fieldName = (message: MessageSchema, field: FieldSchema): string =>
  `${message.name.split(".").at(-1)}.${field.json}`;

/**
 * The fields of a message to visit: `disabled` lists its own disabled fields, and `nested` the
 * fields that have nested disabled fields.
 */
interface Plan {
  /** Custom logic for messages in which a disabled feature spans several fields. */
  readonly customDrop?: (object: Json, old: Json | undefined) => void;
  readonly disabled: readonly {
    readonly field: FieldSchema;
    readonly dropParent?: "always" | "empty";
  }[];
  /** By JSON name. Objects are sparse, so a walk looks up their keys here. */
  readonly nested: ReadonlyMap<string, NestedField>;
}

interface NestedField {
  readonly field: FieldSchema;
  readonly plan: Plan;
}

const POD_SPEC = "k8s.io.api.core.v1.PodSpec";

/** The disabled fields that an object used before the write. */
interface FieldsInUse {
  /** Fields of features that are off now. */
  readonly fields: Set<FieldSchema>;
  /** The old value to pass to `customDrop`. A kind has at most one pod spec. */
  podSpec?: Json;
}

/** Selects the direct fields of a message to check. */
type Select = (
  message: MessageSchema,
  gates: FeatureGates,
  root: MessageSchema,
) => Pick<Plan, "disabled" | "customDrop">;

const selectDisabled: Select = (message, gates, root) => ({
  disabled: message.jsonFields.flatMap((field) => {
    if (!field.featureGate || gates.allEnabled(field.featureGate)) return [];
    const name = fieldName(message, field);
    if (isKept(name, gates) || (onlyIn[name] ?? root.name) !== root.name) return [];
    return [{ field, ...(parents[name] ? { dropParent: parents[name] } : {}) }];
  }),
  customDrop:
    message.name === POD_SPEC && hasDisabledPodFeatures(gates)
      ? (spec, old) =>
          dropFromPodSpec(
            spec as unknown as coreV1.PodSpec,
            old as coreV1.PodSpec | undefined,
            gates,
          )
      : undefined,
});

const selectUnimplemented: Select = (message, gates) => ({
  disabled: message.jsonFields
    .filter(
      ({ featureGate = "" }) =>
        unimplementedGates.has(featureGate) && gates.allEnabled(featureGate),
    )
    .map((field) => ({ field })),
});

function makePlan(schema: MessageSchema, gates: FeatureGates, select: Select): Plan | undefined {
  const all = reachableMessages(schema);
  const plans = new Map<
    MessageSchema,
    Pick<Plan, "disabled" | "customDrop"> & { nested: Map<string, NestedField> }
  >();
  for (const message of all) {
    const { customDrop, disabled } = select(message, gates, schema);
    if (customDrop || disabled.length > 0)
      plans.set(message, { customDrop, disabled, nested: new Map() });
  }
  // Add the enclosing messages until nothing changes.
  for (let previousSize = -1; previousSize !== plans.size;) {
    previousSize = plans.size;
    for (const message of all)
      if (!plans.has(message) && message.jsonFields.some((f) => f.message && plans.has(f.message)))
        plans.set(message, { disabled: [], nested: new Map() });
  }
  for (const [message, plan] of plans)
    for (const field of message.jsonFields) {
      const inner = field.message && plans.get(field.message);
      if (inner) plan.nested.set(field.json, { field, plan: inner });
    }
  return plans.get(schema);
}

function planner(select: Select): (schema: MessageSchema, gates: FeatureGates) => Plan | undefined {
  const plans = new WeakMap<FeatureGates, WeakMap<MessageSchema, Plan | undefined>>();
  return (schema, gates) => {
    let bySchema = plans.get(gates);
    if (!bySchema) {
      bySchema = new WeakMap();
      plans.set(gates, bySchema);
    }
    if (!bySchema.has(schema)) bySchema.set(schema, makePlan(schema, gates, select));
    return bySchema.get(schema);
  };
}

const planOf = planner(selectDisabled);
const warningPlanOf = planner(selectUnimplemented);

/**
 * Returns the messages that a field holds: a single message, a list's elements or a map's values.
 */
function messagesIn({ list, map }: FieldSchema, value: unknown): Json[] {
  if (typeof value !== "object" || value === null) return [];
  return (list ? (value as Json[]) : map ? Object.values(value as Json) : [value]) as Json[];
}

function collect(object: Json, { customDrop, disabled, nested }: Plan, found: FieldsInUse): void {
  if (customDrop) found.podSpec = object;
  for (const { field } of disabled) if (object[field.json] !== undefined) found.fields.add(field);
  for (const name in object) {
    const member = nested.get(name);
    if (member)
      for (const inner of messagesIn(member.field, object[name]))
        collect(inner, member.plan, found);
  }
}

/**
 * Returns whether the object itself must be dropped too.
 * @param old the previous value; parts that both share are skipped
 */
function drop(
  object: Json,
  { customDrop, disabled, nested }: Plan,
  usedByOld: () => FieldsInUse,
  old?: Json,
): boolean {
  let dropsParent = false;
  customDrop?.(object, usedByOld().podSpec);
  for (const { field, dropParent } of disabled) {
    if (object[field.json] === undefined || usedByOld().fields.has(field)) continue;
    // An empty namespace means the object's own namespace, so the reference does not use the
    // feature. A stored reference is never dropped.
    if (dropParent === "always" && (object[field.json] === "" || old)) continue;
    delete object[field.json];
    dropsParent ||=
      dropParent === "always" || (dropParent === "empty" && Object.keys(object).length === 0);
  }
  for (const name in object) {
    const member = nested.get(name);
    if (!member) continue;
    const { field, plan } = member;
    const value = object[name];
    const oldValue = old?.[name];
    if (value === undefined || value === null || value === oldValue) continue;
    if (field.list || field.map)
      for (const inner of messagesIn(field, value)) drop(inner, plan, usedByOld);
    else if (
      typeof value === "object" &&
      drop(value as Json, plan, usedByOld, oldValue as Json | undefined)
    )
      delete object[name];
  }
  return dropsParent;
}

/**
 * Removes the fields of disabled features from `object`, except for those that `old` uses anywhere.
 */
export function dropDisabled(
  schema: MessageSchema,
  gates: FeatureGates,
  object: object,
  old?: object,
): void {
  const plan = planOf(schema, gates);
  if (!plan) return;
  let found: FieldsInUse | undefined;
  const usedByOld = () => {
    if (found) return found;
    found = { fields: new Set() };
    if (old) collect(old as Json, plan, found);
    return found;
  };
  drop(object as Json, plan, usedByOld, old as Json | undefined);
}

/** A warning for each field of a feature that kubun lacks, unless `old` has that field already. */
export function unimplementedWarnings(
  schema: MessageSchema,
  gates: FeatureGates,
  object: object,
  old?: object,
): string[] {
  const plan = warningPlanOf(schema, gates);
  if (!plan) return [];
  const usedBy = (one: object): Set<FieldSchema> => {
    const found: FieldsInUse = { fields: new Set() };
    collect(one as Json, plan, found);
    return found.fields;
  };
  const used = usedBy(object);
  if (used.size === 0) return [];
  return [...used.difference(usedBy(old ?? {}))].map(
    (f) => `the field "${f.json}" has no effect: kubun does not implement ${f.featureGate}`,
  );
}
