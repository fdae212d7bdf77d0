// Drops the fields of disabled features from a write, unless the stored object already has them (dropDisabledFields in
// upstream's strategies).

import type * as coreV1 from "../gen/core/v1.ts";
import type { FieldSchema, MessageSchema } from "../schema.ts";
import type { FeatureGates } from "./gates.ts";
import { dropFromPodSpec, hasDisabledPodFeatures } from "./pod-spec.ts";
import { unimplemented } from "./table.ts";

type Json = Record<string, unknown>;

/** Gated fields that are never dropped, each with the reason. */
export const keptFields: Readonly<Record<string, string>> = {
  "AllocationResult.allocationTimestamp": "upstream drops only the binding conditions",
  "ContainerStatus.allocatedResources": "upstream asks InPlacePodVerticalScaling instead, which can't be off",
  "ContainerStatus.stopSignal": "the kubelet reports what the runtime says",
  "DeviceRequestAllocationResult.tolerations": "upstream drops only those of the requests",
  "ListMeta.shardInfo": "only the server writes it",
  "ListOptions.shardSelector": "a parameter of a request",
  "NodeRuntimeHandlerFeatures.userNamespaces": "upstream drops handlers only where RecursiveReadOnlyMounts is off too, and it can't be",
  "NodeStatus.runtimeHandlers": "upstream drops them only where RecursiveReadOnlyMounts is off too, and it can't be",
  "PodLogOptions.stream": "a parameter of a request, which the log's reader refuses",
  "PodSpec.podNetwork": "without it an isolated pod would join the pod network, so validation refuses it",
  "SeccompProfile.oci": "validation refuses the type that it belongs to",
  "TokenRequestSpec.attestations": "the request is not stored, and tokens have no attestations",
};

/**
 * Fields whose parent struct is dropped with them. "always" is for an object reference, which would point to a different object
 * without the field. "empty" drops the parent only if it has no other fields.
 */
const parents: Readonly<Record<string, "always" | "empty">> = {
  "TypedObjectReference.namespace": "always",
  "Lifecycle.stopSignal": "empty",
};

/** Fields that are dropped only from one kind, and not from templates of that kind. */
const onlyIn: Readonly<Record<string, string>> = {
  "TypedObjectReference.namespace": "k8s.io.api.core.v1.PersistentVolumeClaim",
};

/** Returns a field's name with its message's name as a prefix, such as "ContainerStatus.stopSignal". */
export const fieldName = (message: MessageSchema, field: FieldSchema): string => `${message.name.split(".").at(-1)}.${field.json}`;

/** The fields of a message to visit: `off` lists its disabled fields, and `into` the fields that have nested disabled fields. */
interface Plan {
  /** Custom logic for messages in which a disabled feature spans several fields. */
  readonly whole?: (object: Json, old: Json | undefined) => void;
  readonly off: readonly { readonly field: FieldSchema; readonly parent?: "always" | "empty" }[];
  readonly into: readonly { readonly field: FieldSchema; readonly plan: Plan }[];
}

const POD_SPEC = "k8s.io.api.core.v1.PodSpec";

/** The disabled fields that an object used before the write. */
interface FieldsInUse {
  /** Fields of features that are off now. */
  readonly fields: Set<FieldSchema>;
  /** The old value to pass to `whole`. A kind has at most one pod spec. */
  whole?: Json;
}

/** All messages that are reachable from `schema`, starting with itself. Messages can be recursive. */
export function reachable(schema: MessageSchema): Set<MessageSchema> {
  const found = new Set([schema]);
  for (const message of found) for (const { message: inner } of message.jsonFields) if (inner) found.add(inner);
  return found;
}

/** Selects the direct fields of a message to check. */
type Select = (message: MessageSchema, gates: FeatureGates, root: MessageSchema) => Pick<Plan, "off" | "whole">;

const selectDisabled: Select = (message, gates, root) => ({
  off: message.jsonFields.flatMap((field) => {
    if (!field.featureGate || gates.allEnabled(field.featureGate)) return [];
    const name = fieldName(message, field);
    if (name in keptFields || (onlyIn[name] ?? root.name) !== root.name) return [];
    return [{ field, ...(parents[name] ? { parent: parents[name] } : {}) }];
  }),
  whole:
    message.name === POD_SPEC && hasDisabledPodFeatures(gates)
      ? (spec, old) => dropFromPodSpec(spec as unknown as coreV1.PodSpec, old as coreV1.PodSpec | undefined, gates)
      : undefined,
});

const selectUnimplemented: Select = (message, gates) => ({
  off: message.jsonFields
    .filter(({ featureGate = "" }) => unimplemented.has(featureGate) && gates.allEnabled(featureGate))
    .map((field) => ({ field })),
});

function makePlan(schema: MessageSchema, gates: FeatureGates, select: Select): Plan | undefined {
  const all = reachable(schema);
  const plans = new Map<MessageSchema, Pick<Plan, "off" | "whole"> & { into: { field: FieldSchema; plan: Plan }[] }>();
  for (const message of all) {
    const { whole, off } = select(message, gates, schema);
    if (whole || off.length > 0) plans.set(message, { whole, off, into: [] });
  }
  // Add the enclosing messages until nothing changes.
  for (let before = -1; before !== plans.size; ) {
    before = plans.size;
    for (const message of all)
      if (!plans.has(message) && message.jsonFields.some((f) => f.message && plans.has(f.message)))
        plans.set(message, { off: [], into: [] });
  }
  for (const [message, plan] of plans)
    for (const field of message.jsonFields) {
      const inner = field.message && plans.get(field.message);
      if (inner) plan.into.push({ field, plan: inner });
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

/** Returns the messages that a field holds: a single message, a list's elements or a map's values. */
function messagesIn({ list, map }: FieldSchema, value: unknown): Json[] {
  if (typeof value !== "object" || value === null) return [];
  return (list ? (value as Json[]) : map ? Object.values(value as Json) : [value]) as Json[];
}

function collect(object: Json, { whole, off, into }: Plan, found: FieldsInUse): void {
  if (whole) found.whole = object;
  for (const { field } of off) if (object[field.json] !== undefined) found.fields.add(field);
  for (const { field, plan } of into) for (const inner of messagesIn(field, object[field.json])) collect(inner, plan, found);
}

/**
 * Returns whether the object itself must be dropped too.
 * @param old the previous value; parts that both share are skipped
 */
function drop(object: Json, { whole, off, into }: Plan, before: () => FieldsInUse, old?: Json): boolean {
  let dropsParent = false;
  whole?.(object, before().whole);
  for (const { field, parent } of off) {
    if (object[field.json] === undefined || before().fields.has(field)) continue;
    // An empty namespace means the object's own namespace, so the reference does not use the feature. A stored reference is never dropped.
    if (parent === "always" && (object[field.json] === "" || old)) continue;
    delete object[field.json];
    dropsParent ||= parent === "always" || (parent === "empty" && Object.keys(object).length === 0);
  }
  for (const { field, plan } of into) {
    const [value, was] = [object[field.json], old?.[field.json]];
    if (value === undefined || value === null || value === was) continue;
    if (field.list || field.map) for (const inner of messagesIn(field, value)) drop(inner, plan, before);
    else if (typeof value === "object" && drop(value as Json, plan, before, was as Json | undefined)) delete object[field.json];
  }
  return dropsParent;
}

/** Removes the fields of disabled features from `object`, except for those that `old` uses anywhere. */
export function dropDisabled(schema: MessageSchema, gates: FeatureGates, object: object, old?: object): void {
  const plan = planOf(schema, gates);
  if (!plan) return;
  let found: FieldsInUse | undefined;
  const before = () => {
    if (found) return found;
    found = { fields: new Set() };
    if (old) collect(old as Json, plan, found);
    return found;
  };
  drop(object as Json, plan, before, old as Json | undefined);
}

/** A warning for each field of a feature that kubun lacks, unless `old` has that field already. */
export function unimplementedWarnings(schema: MessageSchema, gates: FeatureGates, object: object, old?: object): string[] {
  const plan = warningPlanOf(schema, gates);
  if (!plan) return [];
  const [now, before] = [object, old ?? {}].map((one) => {
    const found: FieldsInUse = { fields: new Set() };
    collect(one as Json, plan, found);
    return found.fields;
  });
  return [...now!.difference(before!)].map((f) => `the field "${f.json}" has no effect: kubun does not implement ${f.featureGate}`);
}
