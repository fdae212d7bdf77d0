// Validates enum fields from the schema table.
import type { MessageSchema, StringType } from "../schema.ts";
import { existsIn, type KubernetesVersion } from "../version.ts";
import type { Errors } from "./errors.ts";

interface EnumField {
  json: string;
  list: boolean;
  map: boolean;
  /** An empty value differs from an absent one. */
  pointer: boolean;
  /**
   * An enum field has its allowed values in `values`. A message field has its nested enum fields in
   * `nestedFields`.
   */
  values?: StringType;
  nestedFields?: readonly EnumField[];
}

/**
 * Enum fields that are left to the kind's own validator, because upstream's error has a
 * non-standard path or message.
 */
const validatedByKind = new Set([
  "DeploymentStrategy.type",
  "DaemonSetUpdateStrategy.type",
  "StatefulSetUpdateStrategy.type",
  "ContainerResizePolicy.restartPolicy",
  "NamespaceStatus.phase",
  "NodeSelectorRequirement.operator",
  "PersistentVolumeClaimSpec.accessModes",
  "PersistentVolumeClaimStatus.allocatedResourceStatuses",
  "PersistentVolumeSpec.accessModes",
  "ResourceQuotaSpec.scopes",
  "ScopedResourceSelectorRequirement.operator",
  "ScopedResourceSelectorRequirement.scopeName",
  "StatefulSetSpec.podManagementPolicy",
  "ServiceSpec.ipFamilies",
  "ValidationRule.reason",
  "Taint.effect",
  "Toleration.operator",
  "MutatingWebhook.sideEffects",
  "ValidatingWebhook.sideEffects",
  "NetworkPolicyPort.protocol",
  "NetworkPolicySpec.policyTypes",
  "StorageClass.reclaimPolicy",
  "VolumeMount.mountPropagation",
]);

/** Upstream accepts any value in these fields, and controller tests rely on that. */
const unchecked = new Set([
  "ContainerStatus.stopSignal",
  "IngressPortStatus.protocol",
  "NodeStatus.phase",
  "ModifyVolumeStatus.status",
  "PersistentVolumeClaimStatus.accessModes",
  "PersistentVolumeClaimStatus.phase",
  "PersistentVolumeStatus.phase",
  "PodStatus.phase",
  "PodStatus.qosClass",
  "PortStatus.protocol",
]);

/** The order of supported values, for types whose values upstream's errors do not sort. */
const orders: Readonly<Record<string, readonly string[]>> = {
  CompletionMode: ["NonIndexed", "Indexed"],
  DNSPolicy: ["ClusterFirstWithHostNet", "ClusterFirst", "Default", "None"],
  PreemptionPolicy: ["PreemptLowerPriority", "Never"],
  RestartPolicy: ["Always", "OnFailure", "Never"],
  TaintEffect: ["NoSchedule", "PreferNoSchedule", "NoExecute"],
  TerminationMessagePolicy: ["File", "FallbackToLogsOnError"],
};

const cache = new WeakMap<MessageSchema, readonly EnumField[]>();

/** The fields of a message that are enums, or that contain enums. */
function enumFields(schema: MessageSchema): readonly EnumField[] {
  const cached = cache.get(schema);
  if (cached) return cached;
  // Stops the recursion for recursive messages, such as JSONSchemaProps.
  cache.set(schema, []);
  const found: EnumField[] = [];
  if (schema.json === "OBJECT") {
    for (const f of schema.jsonFields) {
      const name = `${schema.name.split(".").at(-1)}.${f.json}`;
      if (validatedByKind.has(name) || unchecked.has(name)) continue;
      const field = {
        json: f.json,
        list: f.list === true,
        map: f.map === true,
        pointer: f.pointer === true,
        values: undefined,
        nestedFields: undefined,
      };
      if (f.values?.closed) found.push({ ...field, values: f.values });
      else if (f.message && enumFields(f.message).length > 0)
        found.push({ ...field, nestedFields: enumFields(f.message) });
    }
  }
  cache.set(schema, found);
  return found;
}

type Json = Record<string, unknown>;

/**
 * A possibly invalid enum value: it is either unknown, or valid only in some Kubernetes versions.
 */
interface SuspectValue {
  path: string;
  readonly value: unknown;
  readonly type: StringType;
}

/**
 * Prepends a path segment to the entries from index `from` on. Paths are built as the recursion
 * returns, so valid values need none.
 */
function prefix(found: SuspectValue[], from: number, step: string): void {
  for (let i = from; i < found.length; i++) found[i]!.path = step + found[i]!.path;
}

function checkValue(
  { values, nestedFields }: EnumField,
  value: unknown,
  found: SuspectValue[],
  old?: unknown,
): void {
  if (nestedFields) checkMessage(nestedFields, value, found, old);
  else if (!values!.values.includes(value as string) || values!.since?.[value as string])
    found.push({ path: "", value, type: values! });
}

function checkMessage(
  fields: readonly EnumField[],
  object: unknown,
  found: SuspectValue[],
  old: unknown,
): void {
  if (object === null || typeof object !== "object") return;
  for (const field of fields) {
    const value = (object as Json)[field.json];
    if (value === undefined || value === null || (value === "" && !field.pointer)) continue;
    const before = (old as Json | undefined)?.[field.json];
    if (value === before) continue;
    const first = found.length;
    if (field.list || field.map) {
      const keys = field.map ? Object.keys(value) : undefined;
      const items = (keys ? Object.values(value) : value) as unknown[];
      for (let i = 0; i < items.length; i++) {
        const from = found.length;
        checkValue(field, items[i], found);
        if (found.length > from) prefix(found, from, `[${keys?.[i] ?? i}]`);
      }
    } else checkValue(field, value, found, before);
    if (found.length > first) prefix(found, first, `.${field.json}`);
  }
}

/**
 * Adds a NotSupported error for each invalid enum value. An empty string counts as unset, unless
 * the field is a pointer in Go.
 * @param old the stored object; members that it shares with `object` are unchanged
 */
export function validateEnums(
  schema: MessageSchema,
  object: object,
  errors: Errors,
  old?: object,
): void {
  const found: SuspectValue[] = [];
  checkMessage(enumFields(schema), object, found, old);
  for (const { path, value, type } of found) {
    const ordered = orders[type.name.split(".").at(-1)!];
    const supported = ordered ?? valuesIn(errors.gates.version, type);
    if (value === "" && type.name.endsWith(".PreemptionPolicy")) errors.required(path.slice(1));
    else if (!supported.includes(value as string))
      errors.notSupported(path.slice(1), value, supported, ordered !== undefined);
  }
}

const valuesIn = (version: KubernetesVersion, { values, since }: StringType): string[] =>
  values.filter((value) => existsIn(version, { since: since?.[value] }));
