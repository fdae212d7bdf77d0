// CREATE and UPDATE as every resource does them (k8s.io/apiserver/pkg/registry/rest
// and .../generic/registry): through the pipeline, and into the store.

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
import { Ending } from "./ending.ts";
import { run } from "./pipeline.ts";
import { named } from "./read.ts";
import { hookOf, type Registry, type Resource } from "./registry.ts";
import { checkNamespace, fromStored, MODIFIED_TEXT, nameMismatch, type Write, type WriteOptions } from "./steps.ts";
import { viewed } from "./view.ts";

/** How often a name is made up before the request fails (1.30 and later). */
const NAME_ATTEMPTS = 8;

/** A stored object as strategies work on it, and as it was before. */
export function seenBy(resource: Resource, entry: Entry): KubeObject | Promise<KubeObject> {
  if (!resource.strategy.versions) return entry.object;
  const seen = viewed(resource, entry);
  return seen instanceof Promise ? seen.then((e) => e.object) : seen.object;
}

/** What strategies have worked on, as the store is to hold it. */
export const toStore = ({ strategy }: Resource, object: Fresh): Fresh | Promise<Fresh> => strategy.versions?.store(object) ?? object;

interface CreateOptions extends Pick<WriteOptions, "tracked" | "sent"> {
  /** The path's name, where a PUT or an apply creates. */
  readonly name?: string;
}

/** Stores a new object, which the caller gives away. */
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
    ending: new Ending(),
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
    await write.ending.tell(stored);
  }
}

/** Stores an object that has been through the pipeline, with what its kind takes for it. */
async function insert({ registry, resource, context, object, ending: whole }: Write): Promise<Entry> {
  const { info, storage, bucket } = resource;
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
        if (await storage.get(bucket, key)) throw alreadyExists(named(resource), object.metadata.name!);
        return viewed(resource, new Entry(key, 0, await toStore(resource, attempt)));
      }
      // As with upstream, whose store asks this: what is wrong in the object is said first, and a dry run never gets here.
      if (Number(attempt.metadata.resourceVersion) > 0) throw unknown("resourceVersion should not be set on objects to be created");
      delete attempt.metadata.resourceVersion;
      const value = await toStore(resource, attempt);
      const entry = await storage.create(bucket, key, value, info.expires && registry.parts.eventSeconds, along, context);
      if (!entry) throw alreadyExists(named(resource), object.metadata.name!);
      stored = true;
      return await viewed(resource, entry);
    } catch (error) {
      if (mayHaveHappened(error)) stored = undefined;
      if (!(error instanceof Overtaken)) throw error;
    } finally {
      await ending.tell(stored);
    }
    await storage.whole();
  }
}

/**
 * Makes the next state from the current one, which is frozen and in the
 * resource's version; undefined where there is none. Called again after a
 * conflict. What it returns belongs to the caller of it.
 */
export type Transform = (current: KubeObject | undefined) => Promise<Fresh> | Fresh;

export interface UpdateOptions extends WriteOptions {
  /** "" or "status"; others bring a strategy of their own. */
  readonly subresource?: string;
  /** An absent object may be created; called before, and throws where the user may not. */
  readonly create?: () => Promise<void> | void;
}

/** Changes an object. `created` tells that there was none. */
export async function update(
  registry: Registry,
  resource: Resource,
  context: RequestContext,
  namespace: string | undefined,
  name: string,
  transform: Transform,
  options: UpdateOptions = {},
): Promise<{ entry: Entry; created: boolean }> {
  const { info, storage, bucket } = resource;
  const key = objectKey(namespace, name);
  let ending = new Ending();
  let created = false;
  /** What the client is shown where that is not what the store has. */
  let answer: Entry | undefined;
  let absent: Fresh | undefined;
  const result = await storage
    .updateAs(context, bucket, key, async (current) => {
      await ending.tell(false);
      ending = new Ending();
      absent = answer = undefined;
      if (!current) {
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
        // Who took the last finalizer sees it taken, though no revision has the object so.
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
      await ending.tell(mayHaveHappened(error) ? undefined : false);
      throw error;
    });
  await ending.tell(result.changed);
  if (absent) {
    created = true;
    absent.metadata ??= {};
    if (absent.metadata.uid)
      throw conflict(named(resource), name, `Precondition failed: UID in precondition: ${absent.metadata.uid}, UID in object meta: `);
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
      // Somebody else was faster; there is an object to update now.
      if (isAlreadyExists(error)) return update(registry, resource, context, namespace, name, transform, options);
      throw error;
    }
  }
  return { entry: await viewed(resource, answer ?? result.entry!), created };
}

/** An object that nobody has changed, where the store holds it in an older version or under an old key: writing it again is how it comes to the new one. */
async function renewed(resource: Resource, { key, object }: Entry, seen: Stored): Promise<Fresh | undefined> {
  const { strategy, storage, bucket } = resource;
  const isOutdated = await storage.isOutdated(bucket, key);
  if (!strategy.versions && !isOutdated) return undefined;
  const next = copy(await toStore(resource, seen as Fresh)) as Fresh;
  if (!isOutdated && deepEqual(next, object)) return undefined;
  delete next.metadata.resourceVersion;
  return next;
}

/** The state to store: undefined where nothing changes, "gone" where the last finalizer went. */
async function advance(write: Write & { readonly old: Stored }): Promise<Fresh | "gone" | undefined> {
  await run(write);
  const { resource, object, old } = write;
  const { metadata } = object;
  const isHeld = metadata.finalizers?.length || metadata.deletionGracePeriodSeconds || resource.strategy.heldBack?.(object);
  metadata.resourceVersion = old.metadata.resourceVersion;
  if (metadata.deletionTimestamp && !isHeld) return "gone";
  // What a manager says can differ from what is stored and mean the same, as "1000m" and "1" do.
  return differsOnlyInManagerTimes(object, old) ? undefined : object;
}
