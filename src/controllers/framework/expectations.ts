// Tracks a controller's writes until its cache shows them, so that no write is repeated. This
// replaces upstream's ControllerExpectations and EndpointSliceTracker.
import type { KubeObject } from "../../api/object.ts";
import { StatusError } from "../../api/status.ts";
import { keyOf } from "../../client/resources.ts";
import type { Clock } from "../../platform/time/clock.ts";

/**
 * Milliseconds after which a waiting controller checks again: a relist can skip the event that
 * would wake it.
 */
export const RECHECK_INTERVAL = 10_000;
/**
 * Milliseconds after which a write is forgotten. This matters only if the cache's resourceVersion
 * has moved backward.
 */
const EXPECTATIONS_TIMEOUT = 300_000;

/** Orders resource versions, which are decimal numbers (KEP-5504). */
export function compareVersions(a: string, b: string): number {
  return a.length - b.length || (a < b ? -1 : a > b ? 1 : 0);
}

const versionOf = (object: KubeObject): string => object.metadata.resourceVersion ?? "";
const uidOf = (object: KubeObject): string => object.metadata.uid ?? "";

/** The view of an informer that expectations need. The informer must have no selector. */
export interface Cache {
  readonly resourceVersion: string;
  readonly lister: { get(key: string): KubeObject | undefined };
}

interface Write {
  object: KubeObject;
  isDeletion: boolean;
  since: number;
}

function isObserved(cache: Cache, { object, isDeletion }: Write): boolean {
  if (!isDeletion) return compareVersions(cache.resourceVersion, versionOf(object)) >= 0;
  const cached = cache.lister.get(keyOf(object))?.metadata;
  return cached?.uid !== object.metadata.uid || cached?.deletionTimestamp !== undefined;
}

/**
 * Tracks pending writes by group. A group is usually the work queue key whose sync made the writes.
 */
export class Expectations {
  readonly #clock: Clock;
  readonly #groups = new Map<string, Map<string, Write>>();
  /**
   * Groups with a write whose outcome is unknown: the request failed, but the API server may have
   * applied it.
   */
  readonly #uncertainGroups = new Set<string>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @param object as the API server returned it */
  expectWrite(group: string, object: KubeObject): void {
    this.#add(group, object, false);
  }

  expectDeletion(group: string, object: KubeObject): void {
    this.#add(group, object, true);
  }

  #add(group: string, object: KubeObject, isDeletion: boolean): void {
    const writes = this.#groups.get(group) ?? new Map<string, Write>();
    this.#groups.set(
      group,
      writes.set(uidOf(object), { object, isDeletion, since: this.#clock.elapsed() }),
    );
  }

  /**
   * Records a failed write. Only a 4xx response proves that nothing changed: after any other error,
   * the write may have succeeded.
   */
  recordFailure(group: string, error: unknown): void {
    if (!(error instanceof StatusError && error.code < 500)) this.#uncertainGroups.add(group);
  }

  /**
   * After a write with an unknown outcome, lists the group's objects from the API server. Each
   * difference from the cache is recorded as a pending write, so that the controller waits until
   * the cache has caught up.
   */
  async relistIfUncertain(
    group: string,
    listFromServer: () => Promise<readonly KubeObject[]>,
    cached: () => readonly KubeObject[],
  ): Promise<void> {
    if (!this.#uncertainGroups.has(group)) return;
    const before = cached();
    const objects = await listFromServer();
    this.#uncertainGroups.delete(group);
    for (const object of objects) this.expectWrite(group, object);
    const present = new Set(objects.map(uidOf));
    for (const object of before)
      if (!present.has(uidOf(object))) this.expectDeletion(group, object);
  }

  /**
   * Returns the written or deleted objects that the cache does not show yet. If there are none, the
   * cache is up to date with this group's writes.
   */
  pendingWrites(group: string, cache: Cache): KubeObject[] {
    const writes = this.#groups.get(group);
    if (!writes) return [];
    const expired = this.#clock.elapsed() - EXPECTATIONS_TIMEOUT;
    for (const [uid, write] of writes)
      if (write.since < expired || isObserved(cache, write)) writes.delete(uid);
    if (writes.size === 0) this.#groups.delete(group);
    return Array.from(writes.values(), (write) => write.object);
  }

  /**
   * Returns the newer of the cached object and the last written one, for controllers that need not
   * wait.
   */
  latest<T extends KubeObject>(group: string, cached: T): T {
    const writes = this.#groups.get(group);
    const written = writes?.get(uidOf(cached))?.object;
    if (!written) return cached;
    if (compareVersions(versionOf(written), versionOf(cached)) > 0) return written as T;
    writes!.delete(uidOf(cached));
    if (writes!.size === 0) this.#groups.delete(group);
    return cached;
  }

  forget(group: string): void {
    this.#uncertainGroups.delete(group);
    this.#groups.delete(group);
  }
}
