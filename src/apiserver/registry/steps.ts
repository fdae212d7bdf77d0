// The steps of a write, in the order of pipeline.ts.

import { emptyObject } from "../../api/apply/mod.ts";
import { crossesAtomicList } from "../../api/apply/types.ts";
import { copy, deepEqual, setKey } from "../../api/equal.ts";
import { dropDisabled, unimplementedWarnings } from "../../api/features/fields.ts";
import type { FeatureGates } from "../../api/features/gates.ts";
import type { ManagedFieldsEntry } from "../../api/gen/meta/v1.ts";
import type { Kind } from "../../api/kinds/model/kind.ts";
import { apiVersion, fieldAt, type KubeObject } from "../../api/object.ts";
import { timestamp } from "../../api/rules/time.ts";
import { type MessageSchema, schemaForVersion } from "../../api/schema.ts";
import { badRequest } from "../../api/status.ts";
import { restoreNulledCollections, withEmptyFields } from "../../api/validation/empty-fields.ts";
import { existsIn } from "../../api/version.ts";
import { randomUUID } from "../../platform/uuid.ts";
import type { MutableObject, Stored } from "../model/object.ts";
import { withConversions } from "./manager-versions.ts";
import { checkPreconditions, inheritIdentity } from "./preconditions.ts";
import {
  type AdmissionRequest,
  allocationHookOf,
  type Registry,
  type Resource,
} from "./registry.ts";
import { runTask } from "./tasks.ts";

export interface WriteOptions {
  /** The request's body before decoding. */
  readonly requestBody?: unknown;
  /** Replaces the strategy's prepareUpdate for a subresource. */
  readonly prepare?: (next: MutableObject, old: Stored, gates: FeatureGates) => void;
  /**
   * Skips field management: an apply does its own, and a binding leaves managedFields unchanged.
   */
  readonly skipManagedFields?: boolean;
  /** In a patch the UID is an ordinary field. In an update it is a precondition. */
  readonly isPatch?: boolean;
  /** Its copy operations add values that are not in `requestBody`. */
  readonly isJsonPatch?: boolean;
  /**
   * Prepares and validates an update as a new object, which inherits no field and may change
   * immutable ones. Admission still sees the update.
   */
  readonly replacesDefault?: boolean;
}

/** A write in progress. Steps mutate or replace its object. */
export interface Write extends AdmissionRequest {
  readonly operation: "create" | "update";
  readonly registry: Registry;
  readonly resource: Resource;
  /** Empty for the main resource. */
  readonly subresource: string;
  /** The object name from the request URL. Absent for a POST. */
  readonly name?: string;
  readonly options: WriteOptions;
  /** Whether the new or the stored object is too large to process in one event loop turn. */
  large?: boolean;
}

export const toStored = ({ strategy }: Resource, object: MutableObject): MutableObject =>
  strategy.conversion?.toStored(object) ?? object;
export const fromStored = ({ strategy }: Resource, object: KubeObject): KubeObject =>
  strategy.conversion?.fromStored(object) ?? object;

/**
 * Returns a copy with kind and apiVersion set. As in upstream's output, the first keys are kind,
 * apiVersion and metadata.
 */
function withTypeMeta(resource: Resource, object: MutableObject): MutableObject {
  const named: Record<string, unknown> = {
    kind: resource.info.kind,
    apiVersion: apiVersion(resource.info),
    metadata: object.metadata ?? {},
  };
  for (const key in object)
    if (key !== "kind" && key !== "apiVersion" && key !== "metadata")
      setKey(named, key, object[key as keyof MutableObject]);
  return named as unknown as MutableObject;
}

/**
 * Sets the namespace from the path, or clears it for a cluster-scoped kind. Throws 400 if the body
 * has a different namespace.
 */
export function checkNamespace(
  resource: Pick<Resource, "info">,
  object: MutableObject,
  namespace: string | undefined,
): void {
  object.metadata ??= {};
  const bodyNamespace = object.metadata.namespace;
  if (!resource.info.namespaced) {
    delete object.metadata.namespace;
    return;
  }
  if (bodyNamespace && bodyNamespace !== namespace)
    throw badRequest(
      "the namespace of the provided object does not match the namespace sent on the request",
    );
  object.metadata.namespace = namespace;
}

export const nameMismatch = (body: string, path: string) =>
  badRequest(`the name of the object (${body}) does not match the name on the URL (${path})`);

export function setSystemFields(write: Write): void {
  write.object = withTypeMeta(write.resource, write.object);
  if (write.old) checkSystemFieldsUpdate(write, write.old);
  else fillSystemFields(write);
}

function fillSystemFields({ object: { metadata }, registry }: Write): void {
  metadata.uid = randomUUID();
  metadata.creationTimestamp = timestamp(registry.now());
  delete metadata.selfLink;
  dropDeletion(metadata);
}

function dropDeletion(metadata: MutableObject["metadata"]): void {
  delete metadata.deletionTimestamp;
  delete metadata.deletionGracePeriodSeconds;
}

function checkSystemFieldsUpdate(write: Write, old: Stored): void {
  const { resource, context, object, name = "" } = write;
  const { namespace } = old.metadata;
  checkNamespace(resource, object, namespace);
  const { metadata } = object;
  metadata.name ??= name;
  if (metadata.name !== name) throw nameMismatch(metadata.name, name);
  const operation = write.options.isPatch ? "patch" : "update";
  checkPreconditions(operation, { resource, context, namespace, name }, metadata, old.metadata);
  if (write.options.replacesDefault) dropDeletion(metadata);
  inheritIdentity(metadata, old.metadata);
}

export function convertToStorageVersion(write: Write): void {
  write.object = toStored(write.resource, write.object);
}

/**
 * Upstream's field manager distinguishes an empty list or map from null, and inside an atomic list
 * or as `managedFields` also from an absent one.
 */
function withEmptyChanges(
  schema: MessageSchema,
  object: MutableObject,
  requestBody: unknown,
): MutableObject {
  if (schema.customShape) return object;
  return withEmptyFields(
    schema,
    object,
    requestBody,
    (path, decoded) =>
      decoded === null ||
      path === ".metadata.managedFields" ||
      crossesAtomicList(schema, path.split(".").slice(1, -1)),
  );
}

/**
 * Updates managedFields. Field paths are recorded in the request's API version, so the objects are
 * converted back to that version.
 */
export function updateManagedFields(write: Write): Promise<void> | void {
  const {
    registry,
    resource,
    kind: info,
    old,
    object,
    context,
    subresource,
    options,
    large = false,
  } = write;
  if (options.skipManagedFields) return;
  const written = fromStored(resource, object) as MutableObject;
  const next = old
    ? withEmptyChanges(
        schemaForVersion(registry.gates.version, info.schema),
        written,
        options.requestBody,
      )
    : restoreNulledCollections(emptyObject(info.schema), written, options.requestBody);
  const input = {
    live: old && fromStored(resource, old),
    next,
    subresource,
    time: timestamp(registry.now()),
  };
  const record = (entries: ManagedFieldsEntry[] | undefined) => {
    if (entries) object.metadata.managedFields = entries;
    else delete object.metadata.managedFields;
  };
  const entries = withConversions(registry.resources, info, (conversions) =>
    runTask(
      "managedFields",
      { info, gates: registry.gates, context },
      { ...input, conversions },
      large,
    ),
  );
  return entries instanceof Promise ? entries.then(record) : record(entries);
}

export function authorizeWrite({
  registry,
  resource,
  subresource,
  object,
  old,
  name,
  context,
  options,
}: Write): Promise<void> | void {
  const { strategy } = resource;
  const guarded = { object, context, ...(old && { old }), ...(name && { name }) };
  if (subresource === "status")
    return strategy.authorizeStatusWrite?.(
      { ...guarded, verb: options.isPatch ? "patch" : "update", gates: registry.gates },
      registry.dependencies,
    );
  if (!subresource) return strategy.authorizeWrite?.(guarded, registry.dependencies);
}

/** The object that a write inherits fields from, and is validated against. */
const predecessorOf = ({ old, options }: Write): Write["old"] =>
  options.replacesDefault ? undefined : old;

export function prepareWithStrategy(write: Write): void {
  const { registry, resource, subresource, object, context, options } = write;
  const old = predecessorOf(write);
  if (!old) {
    if (resource.info.subresources.includes("status") && !resource.info.allowStatusOnMainResource) {
      const status = copy(emptyObject(resource.storageKind.schema).status);
      if (status === undefined) delete object.status;
      else object.status = status;
    }
    resource.strategy.prepareCreate?.(object, context, registry.gates);
  } else if (options.prepare) options.prepare(object, old, registry.gates);
  else if (subresource === "status") prepareStatus(write, old);
  else prepareSpec(resource, object, old, context, registry.gates);
  if (!subresource) allocationHookOf(registry, resource)?.prepare?.(object, old, registry.gates);
  // Mutating admission may have changed it since the first step.
  if (write.old) inheritIdentity(object.metadata, write.old.metadata);
}

export function dropDisabledFields({ registry, resource, object, old, context }: Write): void {
  dropDisabled(resource.storageKind.schema, registry.gates, object, old);
  for (const text of unimplementedWarnings(
    resource.storageKind.schema,
    registry.gates,
    object,
    old,
  ))
    context.warn?.(text);
}

/** Subresources that can increase the generation. "" is the main resource. */
const specSubresources = new Set(["", "scale", "ephemeralcontainers", "resize"]);

export function updateGeneration({
  registry,
  kind,
  subresource,
  object,
  old,
  options,
}: Write): void {
  const { metadata } = object;
  const tracksGeneration =
    kind.generation &&
    (!kind.generationGate || registry.gates.enabled(kind.generationGate)) &&
    existsIn(registry.gates.version, { since: kind.generationSince });
  if (!old) {
    if (tracksGeneration && kind.setGenerationOnCreate) metadata.generation = 1;
    return;
  }
  const before = old.metadata.generation;
  const compared = kind.bumpGenerationOnEmptyValue
    ? withEmptyFields(
        schemaForVersion(registry.gates.version, kind.schema),
        object,
        options.requestBody,
        () => true,
      )
    : object;
  const next =
    tracksGeneration &&
    specSubresources.has(subresource) &&
    incrementsGeneration(kind, compared, old)
      ? (before ?? 0) + 1
      : before;
  if (next === undefined) delete metadata.generation;
  else metadata.generation = next;
}

export function validation(write: Write): Promise<void> | void {
  const { registry, resource, object, subresource, context, options, large = false } = write;
  const old = predecessorOf(write);
  const scope = {
    info: resource.info,
    strategy: resource.strategy,
    gates: registry.gates,
    context,
  };
  const priorErrors = resource.strategy.validateInCluster?.(object, old, registry.dependencies);
  return runTask(
    "check",
    scope,
    {
      object,
      old,
      subresource,
      priorErrors,
      requestBody: resource.info.schema.customShape
        ? undefined
        : writtenPart(options.requestBody, subresource),
    },
    large,
  );
}

function writtenPart(requestBody: unknown, subresource: string): unknown {
  if (subresource !== "ephemeralcontainers") return subresource ? undefined : requestBody;
  return {
    spec: {
      ephemeralContainers: (requestBody as { spec?: { ephemeralContainers?: unknown } } | null)
        ?.spec?.ephemeralContainers,
    },
  };
}

function prepareSpec(
  resource: Resource,
  next: MutableObject,
  old: Stored,
  context: Write["context"],
  gates: FeatureGates,
): void {
  const { strategy, info } = resource;
  if (info.subresources.includes("status") && !info.allowStatusOnMainResource) {
    if (old.status === undefined) delete next.status;
    else next.status = old.status;
  }
  strategy.prepareUpdate?.(next, old, context, gates);
}

const metadataKeptByStatus = {
  labels: ["labels"],
  metadata: ["labels", "annotations", "ownerReferences", "finalizers", "deletionTimestamp"],
} as const;

/** A status update changes only the status and the metadata that the kind allows. */
function prepareStatus({ registry, resource, object: next, options }: Write, old: Stored): void {
  for (const key of Object.keys(next).concat(Object.keys(old)) as (keyof MutableObject)[]) {
    if (key === "kind" || key === "apiVersion" || key === "metadata" || key === "status") continue;
    if (old[key] === undefined) delete next[key];
    else next[key] = old[key];
  }
  const { statusUpdatePreserves } = resource.info;
  if (statusUpdatePreserves === "allMetadata")
    next.metadata = { ...old.metadata, managedFields: next.metadata.managedFields };
  else if (statusUpdatePreserves)
    for (const key of metadataKeptByStatus[statusUpdatePreserves]) {
      if (old.metadata[key] === undefined) delete next.metadata[key];
      else (next.metadata as Record<string, unknown>)[key] = old.metadata[key];
    }
  resource.strategy.prepareStatus?.(next, old, registry.gates, options.requestBody);
}

/** Whether the change increases the generation. */
function incrementsGeneration(
  { generation = [] }: Kind,
  next: MutableObject,
  old: Stored,
): boolean {
  const fields =
    generation === "content"
      ? Object.keys({ ...next, ...old }).filter((name) => name !== "metadata")
      : generation;
  return fields.some((field) => !deepEqual(fieldAt(next, field), fieldAt(old, field)));
}
