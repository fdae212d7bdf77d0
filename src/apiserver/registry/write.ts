// The generic CREATE and UPDATE, which run the pipeline and store the result
// (k8s.io/apiserver/pkg/registry/rest and genericregistry.Store).

import { differsOnlyInManagerTimes } from "../../api/apply/mod.ts";
import { copy, deepEqual } from "../../api/equal.ts";
import type { FeatureGates } from "../../api/features/gates.ts";
import { learnParts } from "../../api/known-parts.ts";
import type { KubeObject } from "../../api/object.ts";
import { isUnchangedDefault, withoutDefaultsManager } from "../../api/rules/default-objects.ts";
import { generateName } from "../../api/rules/generated-names.ts";
import {
  alreadyExists,
  ClientMistakeError,
  isAlreadyExists,
  notFound,
  StatusError,
} from "../../api/status.ts";
import type { MutableObject, Stored } from "../model/object.ts";
import type { RequestContext } from "../model/request.ts";
import { Entry } from "../storage/entry.ts";
import { isTooLarge, mayHaveBeenApplied, TxnPartConflict } from "../storage/errors.ts";
import { objectKey } from "../storage/keys.ts";
import { runWritePipeline, validateAllocated } from "./pipeline.ts";
import { checkPreconditions } from "./preconditions.ts";
import { groupResourceOf } from "./read.ts";
import { allocationHookOf, type Registry, type Resource } from "./registry.ts";
import {
  checkNamespace,
  fromStored,
  nameMismatch,
  type Write,
  type WriteOptions,
} from "./steps.ts";
import { loadServedView } from "./view.ts";
import { WriteAttempt } from "./write-attempt.ts";

/** Attempts to generate an unused name (1.30 and later). */
const NAME_ATTEMPTS = 8;

/** A stored object in the version that its strategy works on. */
export function inStrategyVersion(
  resource: Resource,
  entry: Entry,
): KubeObject | Promise<KubeObject> {
  if (!resource.strategy.versions) return entry.object;
  const served = loadServedView(resource, entry);
  return served instanceof Promise ? served.then((e) => e.object) : served.object;
}

/**
 * Converts an object from its strategy's version for storage. One that was sent in another version
 * gets the stored version's defaults here, after validation: upstream adds them when it reads etcd.
 */
export function convertForStorage(
  { storageKind, strategy: { conversion, versions, storedApiVersion } }: Resource,
  given: MutableObject,
  gates: FeatureGates,
): MutableObject | Promise<MutableObject> {
  if (versions) return versions.toStorage(given);
  let object = given;
  if (conversion && storageKind.defaults) {
    object = copy(given) as MutableObject;
    storageKind.defaults(object, gates);
  }
  return storedApiVersion ? { ...object, apiVersion: storedApiVersion } : object;
}

interface CreateOptions extends Pick<WriteOptions, "skipManagedFields" | "requestBody"> {
  /**
   * The object name from the request URL. Set only when a PUT or a server-side apply creates the
   * object.
   */
  readonly name?: string;
  /**
   * Lets a dry run succeed although the name is taken, because the caller will delete that object.
   */
  readonly ignoresExisting?: boolean;
}

/** Stores a new object, and takes ownership of it. */
export async function create(
  registry: Registry,
  resource: Resource,
  context: RequestContext,
  namespace: string | undefined,
  object: MutableObject,
  options: CreateOptions = {},
): Promise<Entry> {
  checkNamespace(resource, object, namespace);
  const hasGeneratedName = !object.metadata.name && !!object.metadata.generateName;
  if (!hasGeneratedName) return createNamed(registry, resource, context, object, options);
  for (let attempt = 1; ; attempt++) {
    const next = attempt < NAME_ATTEMPTS ? copy(object) : object;
    next.metadata.name = generateName(object.metadata.generateName!);
    try {
      return await createNamed(registry, resource, context, next as MutableObject, options, true);
    } catch (error) {
      if (!isAlreadyExists(error) || attempt === NAME_ATTEMPTS) throw error;
    }
  }
}

async function createNamed(
  registry: Registry,
  resource: Resource,
  context: RequestContext,
  given: MutableObject,
  { skipManagedFields, requestBody, name, ignoresExisting = false }: CreateOptions,
  hasGeneratedName = false,
): Promise<Entry> {
  const write: Write = {
    registry,
    resource,
    context,
    subresource: "",
    gates: registry.gates,
    attempt: new WriteAttempt(),
    options: { skipManagedFields, requestBody },
    operation: "create",
    kind: resource.info,
    object: given,
    hasGeneratedName,
    name,
  };
  let stored: boolean | undefined = false;
  try {
    await runWritePipeline(write);
    const entry = await insert(write, ignoresExisting);
    stored = !context.dryRun;
    return entry;
  } catch (error) {
    if (mayHaveBeenApplied(error)) stored = undefined;
    throw error;
  } finally {
    await write.attempt.finish(stored);
  }
}

/**
 * managedFields can double an object's size. As upstream, a write that only they make too large is
 * stored without them, unless it is an apply.
 */
const mayDropManagers = (error: unknown, options: WriteOptions): boolean =>
  isTooLarge(error) && !options.skipManagedFields;

/** Test frameworks and installers wait and retry if the message says that the object is leaving. */
function nameTaken(resource: Resource, { metadata }: KubeObject, existing?: Entry): StatusError {
  const { status } = alreadyExists(groupResourceOf(resource), metadata.name!);
  if (metadata.generateName) {
    status.message += ", the server was not able to generate a unique name for the object";
    status.details = { ...status.details, retryAfterSeconds: 1 };
  }
  if (existing?.object.metadata.deletionTimestamp)
    status.message = `object is being deleted: ${status.message}`;
  return new StatusError(status);
}

const existingIfReadable = (
  { storage, watchCache }: Resource,
  key: string,
): Promise<Entry | undefined> => storage.get(watchCache, key).catch(() => undefined);

/** Stores an object that has passed the pipeline, with its hook's allocations. */
async function insert(write: Write, ignoresExisting: boolean): Promise<Entry> {
  const { registry, resource, context, object, attempt: firstAttempt } = write;
  const { info, storage, watchCache } = resource;
  const key = objectKey(object.metadata.namespace, object.metadata.name!);
  const hook = allocationHookOf(registry, resource);
  for (;;) {
    const candidate = hook?.create ? (copy(object) as MutableObject) : object;
    const attempt = firstAttempt.retry();
    let stored: boolean | undefined = false;
    try {
      const reservation = await hook?.create?.(candidate, context);
      if (reservation) attempt.onFinish((wasStored) => reservation.settle(wasStored));
      if (hook) await validateAllocated({ ...write, object: candidate, attempt });
      const txnPart = await attempt.buildTxnPart(reservation?.txnPart);
      if (context.dryRun) {
        const existing = ignoresExisting ? undefined : await storage.get(watchCache, key);
        if (existing) throw nameTaken(resource, object, existing);
        return loadServedView(
          resource,
          new Entry(key, 0, await convertForStorage(resource, candidate, registry.gates)),
        );
      }
      // Upstream checks this in storage, so validation errors come first and a dry run skips it.
      if (Number(candidate.metadata.resourceVersion) > 0)
        throw new ClientMistakeError("resourceVersion should not be set on objects to be created", [
          "metadata.resourceVersion",
        ]);
      delete candidate.metadata.resourceVersion;
      const value = await convertForStorage(resource, candidate, registry.gates);
      const entry = await storage.create(
        watchCache,
        key,
        value,
        info.usesEventTtl && registry.dependencies.eventTtlSeconds,
        txnPart,
        context,
      );
      if (!entry) throw nameTaken(resource, object, await existingIfReadable(resource, key));
      stored = true;
      return await loadServedView(resource, entry);
    } catch (error) {
      if (mayHaveBeenApplied(error)) stored = undefined;
      if (mayDropManagers(error, write.options) && object.metadata.managedFields)
        delete object.metadata.managedFields;
      else if (!(error instanceof TxnPartConflict)) throw error;
    } finally {
      await attempt.finish(stored);
    }
    await storage.waitUntilFresh();
  }
}

/**
 * Returns a mutable next state. `current` is frozen and in the resource's version, or undefined if
 * the object does not exist. Called again after a conflict.
 */
export type Transform = (current: KubeObject | undefined) => Promise<MutableObject> | MutableObject;

export interface UpdateOptions extends WriteOptions {
  /** "" or "status". Other subresources supply their own strategy. */
  readonly subresource?: string;
  /** Allows create-on-update. Called before creating, and throws if the user is not authorized. */
  readonly authorizeCreate?: () => Promise<void> | void;
}

/** Updates an object. `created` reports that it did not exist. */
export function update(
  registry: Registry,
  resource: Resource,
  context: RequestContext,
  namespace: string | undefined,
  name: string,
  transform: Transform,
  options: UpdateOptions = {},
): Promise<{ entry: Entry; created: boolean }> {
  const attempt = (next: Transform, given: UpdateOptions) =>
    tryUpdate(registry, resource, context, namespace, name, next, given);
  return attempt(transform, options).catch((error: unknown) => {
    if (!mayDropManagers(error, options)) throw error;
    const withoutManagers: Transform = async (current) => {
      const object = await transform(current);
      delete object.metadata.managedFields;
      return object;
    };
    return attempt(withoutManagers, { ...options, skipManagedFields: true });
  });
}

async function tryUpdate(
  registry: Registry,
  resource: Resource,
  context: RequestContext,
  namespace: string | undefined,
  name: string,
  transform: Transform,
  options: UpdateOptions,
): Promise<{ entry: Entry; created: boolean }> {
  const { info, storage, watchCache } = resource;
  const key = objectKey(namespace, name);
  let attempt = new WriteAttempt();
  let created = false;
  /** The response, if it differs from the stored object. */
  let responseEntry: Entry | undefined;
  let objectToCreate: MutableObject | undefined;
  const result = await storage
    .updateAs(context, watchCache, key, async (current) => {
      await attempt.finish(false);
      attempt = new WriteAttempt();
      objectToCreate = responseEntry = undefined;
      if (!current) {
        // Upstream treats a status write to a missing Service as create-on-update, so a malformed
        // apply or a stale UID is reported instead of 404.
        if (!options.authorizeCreate || (options.subresource && !info.createOnUpdate))
          throw notFound(groupResourceOf(resource), name);
        objectToCreate = await transform(undefined);
        const at = { resource, context, namespace, name };
        const operation = options.isPatch ? "patch" : "update";
        checkPreconditions(operation, at, objectToCreate.metadata, undefined);
        if (options.subresource) throw notFound(groupResourceOf(resource), name);
        await options.authorizeCreate();
        return { keep: true };
      }
      const old = (await inStrategyVersion(resource, current)) as Stored;
      learnParts(old, current.storedBytes);
      const write: Write & { readonly old: Stored } = {
        registry,
        resource,
        context,
        subresource: options.subresource ?? "",
        gates: registry.gates,
        attempt,
        options,
        operation: "update",
        kind: info,
        object: await transform(fromStored(resource, old)),
        old,
        name,
      };
      const next = await nextState(write);
      const hook = allocationHookOf(registry, resource);
      if (hook && typeof next !== "object") await validateAllocated(write);
      if (next === "gone") {
        // The response shows the updated object with its new allocations. That state is never
        // stored, so they are released at once.
        const unused = options.subresource
          ? undefined
          : await hook?.update?.(write.object, old, context);
        await unused?.settle(false);
        responseEntry = new Entry(
          key,
          current.revision,
          await convertForStorage(resource, write.object, registry.gates),
        );
        if (context.dryRun) return { keep: true };
        const reservation = await hook?.delete?.(old);
        if (reservation) attempt.onFinish((stored) => reservation.settle(stored));
        return { delete: true, txnPart: reservation?.txnPart };
      }
      if (next === undefined) {
        const outdated = context.dryRun
          ? undefined
          : await objectToMigrate(resource, current, old, registry.gates);
        if (outdated)
          return { put: outdated, ttl: info.usesEventTtl && registry.dependencies.eventTtlSeconds };
        return { keep: true };
      }
      if (isUnchangedDefault(old))
        next.metadata.managedFields &&= withoutDefaultsManager(next.metadata.managedFields);
      const reservation = options.subresource
        ? undefined
        : await hook?.update?.(next, old, context);
      if (reservation) attempt.onFinish((stored) => reservation.settle(stored));
      if (hook) await validateAllocated(write);
      if (context.dryRun) {
        await attempt.buildTxnPart();
        responseEntry = new Entry(
          key,
          current.revision,
          await convertForStorage(resource, next, registry.gates),
        );
        return { keep: true };
      }
      delete next.metadata.resourceVersion;
      const converted = await convertForStorage(resource, next, registry.gates);
      // Conversion prunes a custom resource, which can undo the only change.
      if (converted !== next && equalsStored(converted, current.object)) return { keep: true };
      const txnPart = await attempt.buildTxnPart(reservation?.txnPart);
      learnParts(converted, current.storedBytes);
      return {
        put: converted,
        txnPart,
        ttl: info.usesEventTtl && registry.dependencies.eventTtlSeconds,
      };
    })
    .catch(async (error: unknown) => {
      await attempt.finish(mayHaveBeenApplied(error) ? undefined : false);
      throw error;
    });
  await attempt.finish(result.changed);
  if (objectToCreate) {
    created = true;
    delete objectToCreate.metadata.resourceVersion;
    objectToCreate.metadata.name ??= name;
    if (objectToCreate.metadata.name !== name)
      throw nameMismatch(objectToCreate.metadata.name, name);
    try {
      return {
        entry: await create(registry, resource, context, namespace, objectToCreate, {
          skipManagedFields: options.skipManagedFields,
          requestBody: options.requestBody,
          name,
        }),
        created,
      };
    } catch (error) {
      // A concurrent request created the object, so update it.
      if (isAlreadyExists(error))
        return update(registry, resource, context, namespace, name, transform, options);
      throw error;
    }
  }
  return { entry: await loadServedView(resource, responseEntry ?? result.entry!), created };
}

/**
 * The object to rewrite in a no-op update, if it is stored in an old version or under an old
 * encryption key.
 */
async function objectToMigrate(
  resource: Resource,
  { key, object }: Entry,
  served: Stored,
  gates: FeatureGates,
): Promise<MutableObject | undefined> {
  const { strategy, storage, watchCache } = resource;
  const isOutdated = await storage.isOutdated(watchCache, key);
  if (!strategy.versions && !isOutdated) return undefined;
  const converted = await convertForStorage(resource, served as MutableObject, gates);
  if (!isOutdated && deepEqual(converted, object)) return undefined;
  const next = copy(converted) as MutableObject;
  delete next.metadata.resourceVersion;
  return next;
}

/** Compares two objects, ignoring resourceVersion. */
const equalsStored = (object: MutableObject, stored: KubeObject): boolean =>
  deepEqual(
    {
      ...object,
      metadata: { ...object.metadata, resourceVersion: stored.metadata.resourceVersion },
    },
    stored,
  );

const managedFieldsWithoutTimes = ({ metadata }: KubeObject): object[] | undefined =>
  metadata.managedFields?.map((entry) => ({ ...entry, time: undefined }));

/**
 * Returns the state to store: undefined if nothing changes, or "gone" if the last finalizer was
 * removed.
 */
async function nextState(
  write: Write & { readonly old: Stored },
): Promise<MutableObject | "gone" | undefined> {
  await runWritePipeline(write);
  const { resource, object, old } = write;
  const { metadata } = object;
  const isDeletionBlocked =
    metadata.finalizers?.length ||
    metadata.deletionGracePeriodSeconds ||
    resource.strategy.blocksDeletion?.(object);
  metadata.resourceVersion = old.metadata.resourceVersion;
  if (metadata.deletionTimestamp && !isDeletionBlocked) return "gone";
  // A write to /scale drops the timestamp of the managedFields entry that owns replicas, which can
  // reorder the entries. Upstream stores such a reordering, even if nothing else changed.
  if (
    write.subresource === "scale" &&
    !deepEqual(managedFieldsWithoutTimes(object), managedFieldsWithoutTimes(old))
  )
    return object;
  // An applied value can be equivalent to the stored one, such as "1000m" and "1".
  return differsOnlyInManagerTimes(object, old) ? undefined : object;
}
