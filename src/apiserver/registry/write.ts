// The generic CREATE and UPDATE, which run the pipeline and store the result (k8s.io/apiserver/pkg/registry/rest and
// genericregistry.Store).

import { differsOnlyInManagerTimes } from "../../api/apply/mod.ts";
import { copy, deepEqual } from "../../api/equal.ts";
import type { KubeObject } from "../../api/object.ts";
import { generateName } from "../../api/rules/generated-names.ts";
import { alreadyExists, conflict, isAlreadyExists, notFound, unknown } from "../../api/status.ts";
import type { Fresh, Stored } from "../model/object.ts";
import type { RequestContext } from "../model/request.ts";
import { Entry } from "../storage/entry.ts";
import { mayHaveHappened, Overtaken } from "../storage/errors.ts";
import { objectKey } from "../storage/keys.ts";
import { run } from "./pipeline.ts";
import { named } from "./read.ts";
import { hookOf, type Registry, type Resource } from "./registry.ts";
import { checkNamespace, failedPrecondition, fromStored, MODIFIED_TEXT, nameMismatch, type Write, type WriteOptions } from "./steps.ts";
import { viewed } from "./view.ts";
import { WriteAttempt } from "./write-attempt.ts";

/** Attempts to generate an unused name (1.30 and later). */
const NAME_ATTEMPTS = 8;

/** A stored object in the version that its strategy works on. */
export function seenBy(resource: Resource, entry: Entry): KubeObject | Promise<KubeObject> {
  if (!resource.strategy.versions) return entry.object;
  const seen = viewed(resource, entry);
  return seen instanceof Promise ? seen.then((e) => e.object) : seen.object;
}

/** Converts an object from its strategy's version for storage. */
export const toStore = ({ strategy }: Resource, object: Fresh): Fresh | Promise<Fresh> => strategy.versions?.store(object) ?? object;

interface CreateOptions extends Pick<WriteOptions, "tracked" | "sent"> {
  /** The path's name, where a PUT or an apply creates. */
  readonly name?: string;
}

/** Stores a new object, and takes ownership of it. */
export async function create(
  registry: Registry,
  resource: Resource,
  context: RequestContext,
  namespace: string | undefined,
  object: Fresh,
  options: CreateOptions = {},
): Promise<Entry> {
  checkNamespace(resource, object, namespace);
  const generated = !object.metadata.name && !!object.metadata.generateName;
  if (!generated) return createNamed(registry, resource, context, object, options);
  for (let attempt = 1; ; attempt++) {
    const next = attempt < NAME_ATTEMPTS ? copy(object) : object;
    next.metadata.name = generateName(object.metadata.generateName!);
    try {
      return await createNamed(registry, resource, context, next as Fresh, options, true);
    } catch (error) {
      if (!isAlreadyExists(error) || attempt === NAME_ATTEMPTS) throw error;
    }
  }
}

async function createNamed(
  registry: Registry,
  resource: Resource,
  context: RequestContext,
  given: Fresh,
  { tracked, sent, name }: CreateOptions,
  generated = false,
): Promise<Entry> {
  const write: Write = {
    registry,
    resource,
    context,
    subresource: "",
    gates: registry.gates,
    ending: new WriteAttempt(),
    options: { tracked, sent },
    operation: "create",
    kind: resource.info,
    object: given,
    generated,
    name,
  };
  let stored: boolean | undefined = false;
  try {
    await run(write);
    const entry = await insert(write);
    stored = !context.dryRun;
    return entry;
  } catch (error) {
    if (mayHaveHappened(error)) stored = undefined;
    throw error;
  } finally {
    await write.ending.finish(stored);
  }
}

/** Stores an object that has passed the pipeline, with its hook's allocations. */
async function insert({ registry, resource, context, object, ending: whole }: Write): Promise<Entry> {
  const { info, storage, watchCache } = resource;
  const key = objectKey(object.metadata.namespace, object.metadata.name!);
  const hook = hookOf(registry, resource);
  for (;;) {
    const attempt = hook?.create ? (copy(object) as Fresh) : object;
    const ending = whole.another();
    let stored: boolean | undefined = false;
    try {
      const claim = await hook?.create?.(attempt, context);
      if (claim) ending.on((is) => claim.settle(is));
      const along = await ending.along(claim?.along);
      if (context.dryRun) {
        if (await storage.get(watchCache, key)) throw alreadyExists(named(resource), object.metadata.name!);
        return viewed(resource, new Entry(key, 0, await toStore(resource, attempt)));
      }
      // Upstream checks this in storage, so validation errors come first and a dry run skips it.
      if (Number(attempt.metadata.resourceVersion) > 0) throw unknown("resourceVersion should not be set on objects to be created");
      delete attempt.metadata.resourceVersion;
      const value = await toStore(resource, attempt);
      const entry = await storage.create(watchCache, key, value, info.expires && registry.parts.eventSeconds, along, context);
      if (!entry) throw alreadyExists(named(resource), object.metadata.name!);
      stored = true;
      return await viewed(resource, entry);
    } catch (error) {
      if (mayHaveHappened(error)) stored = undefined;
      if (!(error instanceof Overtaken)) throw error;
    } finally {
      await ending.finish(stored);
    }
    await storage.whole();
  }
}

/**
 * Returns a mutable next state. `current` is frozen and in the resource's version, or undefined if the object does not
 * exist. Called again after a conflict.
 */
export type Transform = (current: KubeObject | undefined) => Promise<Fresh> | Fresh;

export interface UpdateOptions extends WriteOptions {
  /** "" or "status"; others bring a strategy of their own. */
  readonly subresource?: string;
  /** Allows create-on-update. Called before creating, and throws if the user is not authorized. */
  readonly create?: () => Promise<void> | void;
}

/** Updates an object. `created` reports that it did not exist. */
export async function update(
  registry: Registry,
  resource: Resource,
  context: RequestContext,
  namespace: string | undefined,
  name: string,
  transform: Transform,
  options: UpdateOptions = {},
): Promise<{ entry: Entry; created: boolean }> {
  const { info, storage, watchCache } = resource;
  const key = objectKey(namespace, name);
  let ending = new WriteAttempt();
  let created = false;
  /** The response, if it differs from the stored object. */
  let answer: Entry | undefined;
  let absent: Fresh | undefined;
  const result = await storage
    .updateAs(context, watchCache, key, async (current) => {
      await ending.finish(false);
      ending = new WriteAttempt();
      absent = answer = undefined;
      if (!current) {
        // Upstream goes on to create a Service from a write to its status, so it reports a malformed apply first.
        if (options.create && options.subresource && info.createOnUpdate) await transform(undefined);
        if (!options.create || options.subresource) throw notFound(named(resource), name);
        await options.create();
        absent = await transform(undefined);
        return { keep: true };
      }
      const old = (await seenBy(resource, current)) as Stored;
      const write: Write & { readonly old: Stored } = {
        registry,
        resource,
        context,
        subresource: options.subresource ?? "",
        gates: registry.gates,
        ending,
        options,
        operation: "update",
        kind: info,
        object: await transform(fromStored(resource, old)),
        old,
        name,
      };
      const next = await advance(write);
      if (next === "gone") {
        // The response shows the last finalizer removed, although that state is never stored.
        answer = new Entry(key, current.revision, await toStore(resource, write.object));
        if (context.dryRun) return { keep: true };
        const claim = await hookOf(registry, resource)?.delete?.(old);
        if (claim) ending.on((stored) => claim.settle(stored));
        return { delete: true, along: claim?.along };
      }
      if (next === undefined) {
        const outdated = context.dryRun ? undefined : await renewed(resource, current, old);
        if (outdated) return { put: outdated, ttl: info.expires && registry.parts.eventSeconds };
        return { keep: true };
      }
      const claim = options.subresource ? undefined : await hookOf(registry, resource)?.update?.(next, old, context);
      if (claim) ending.on((stored) => claim.settle(stored));
      if (context.dryRun) {
        await ending.along();
        answer = new Entry(key, current.revision, await toStore(resource, next));
        return { keep: true };
      }
      delete next.metadata.resourceVersion;
      const along = await ending.along(claim?.along);
      return { put: await toStore(resource, next), along, ttl: info.expires && registry.parts.eventSeconds };
    })
    .catch(async (error: unknown) => {
      await ending.finish(mayHaveHappened(error) ? undefined : false);
      throw error;
    });
  await ending.finish(result.changed);
  if (absent) {
    created = true;
    absent.metadata ??= {};
    if (absent.metadata.uid) throw failedPrecondition({ resource, context }, key, "UID", absent.metadata.uid);
    if (absent.metadata.resourceVersion && absent.metadata.resourceVersion !== "0") throw conflict(named(resource), name, MODIFIED_TEXT);
    delete absent.metadata.resourceVersion;
    absent.metadata.name ??= name;
    if (absent.metadata.name !== name) throw nameMismatch(absent.metadata.name, name);
    try {
      return {
        entry: await create(registry, resource, context, namespace, absent, { tracked: options.tracked, sent: options.sent, name }),
        created,
      };
    } catch (error) {
      // A concurrent request created the object, so update it.
      if (isAlreadyExists(error)) return update(registry, resource, context, namespace, name, transform, options);
      throw error;
    }
  }
  return { entry: await viewed(resource, answer ?? result.entry!), created };
}

/** The object to rewrite in a no-op update, if it is stored in an old version or under an old encryption key. */
async function renewed(resource: Resource, { key, object }: Entry, seen: Stored): Promise<Fresh | undefined> {
  const { strategy, storage, watchCache } = resource;
  const isOutdated = await storage.isOutdated(watchCache, key);
  if (!strategy.versions && !isOutdated) return undefined;
  const next = copy(await toStore(resource, seen as Fresh)) as Fresh;
  if (!isOutdated && deepEqual(next, object)) return undefined;
  delete next.metadata.resourceVersion;
  return next;
}

/** Returns the state to store: undefined if nothing changes, or "gone" if the last finalizer was removed. */
async function advance(write: Write & { readonly old: Stored }): Promise<Fresh | "gone" | undefined> {
  await run(write);
  const { resource, object, old } = write;
  const { metadata } = object;
  const isHeld = metadata.finalizers?.length || metadata.deletionGracePeriodSeconds || resource.strategy.heldBack?.(object);
  metadata.resourceVersion = old.metadata.resourceVersion;
  if (metadata.deletionTimestamp && !isHeld) return "gone";
  // An applied value can be equivalent to the stored one, such as "1000m" and "1".
  return differsOnlyInManagerTimes(object, old) ? undefined : object;
}
