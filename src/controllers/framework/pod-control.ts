// Shared by the controllers that own pods: watches and claims pods, and creates and deletes them
// under expectations.

import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import type { LabelMatcher } from "../../api/rules/label-matcher.ts";
import { isActive } from "../../api/rules/pods.ts";
import { isNamespaceTerminating } from "../../api/status.ts";
import { type EventSink, referenceTo } from "../../client/events.ts";
import type { Informer } from "../../client/informer.ts";
import { type Collection, keyOf, pods } from "../../client/resources.ts";
import { errorMessage } from "../../platform/errors.ts";
import {
  adoptAndRelease,
  type ControllerContext,
  execute,
  recheckDeletionTimestamp,
} from "./context.ts";
import {
  byController,
  claimObjects,
  controllerOf,
  isControlledBy,
} from "./controller-ref-manager.ts";
import { Expectations } from "./expectations.ts";
import { Refusals } from "./refusals.ts";
import { create, remove } from "./write.ts";

/**
 * Calls `fn` `count` times in concurrent batches that start at size `first` and double. Stops after
 * the first batch with a failure, so a template that the API server rejects costs one request
 * instead of a thousand. Returns the first failure, if any.
 */
export async function slowStartBatch(
  count: number,
  fn: (i: number) => Promise<void>,
  first = 1,
): Promise<{ error?: unknown }> {
  let done = 0;
  for (let size = Math.min(count, first); size > 0; size = Math.min(2 * size, count - done)) {
    const batch = Array.from({ length: size }, (_, i) => fn(done + i));
    const failure = (await Promise.allSettled(batch)).find(
      (result) => result.status === "rejected",
    );
    if (failure) return { error: failure.reason };
    done += size;
  }
  return {};
}

export interface PodControlFailure {
  reason: "FailedCreate" | "FailedDelete";
  message: string;
  error: unknown;
  /** The pods that were not created, or not deleted. */
  undone: readonly coreV1.Pod[];
}

export interface PodControlOptions<T extends KubeObject> {
  /** The owner's resource. */
  ownerCollection: Collection<T>;
  events: EventSink;
  matcher(owner: T): LabelMatcher;
  /** The finalizer to add to adopted pods. */
  finalizer?: string;
  /** Whether pods that have finished are adopted too. */
  adoptsFinished?: boolean;
  /** Called with the key of each owner that a pod's change concerns. */
  enqueue(key: string, pod: coreV1.Pod): void;
}

export class PodControl<T extends KubeObject> {
  readonly owners: Informer<T>;
  readonly pods: Informer<coreV1.Pod>;
  readonly refusals: Refusals;
  readonly #ctx: ControllerContext;
  readonly #options: PodControlOptions<T>;
  readonly #expectations: Expectations;
  /**
   * For each owner, the last fully successful `create` call: the owner's generation, the first pod,
   * and the number of pods.
   */
  readonly #lastSuccessfulCreate = new Map<
    string,
    { generation: number | undefined; pod: coreV1.Pod; count: number }
  >();

  constructor(ctx: ControllerContext, options: PodControlOptions<T>) {
    this.#ctx = ctx;
    this.#options = options;
    this.#expectations = new Expectations(ctx.clock);
    this.refusals = new Refusals(ctx);
    this.owners = ctx.informers
      .for(options.ownerCollection)
      .addIndex(byController.name, byController.values);
    this.pods = ctx.informers.for(pods).addIndex(byController.name, byController.values);
    this.owners.on({ delete: (o) => this.forget(keyOf(o)) });
    this.pods.on({
      add: (pod) => this.#added(pod),
      update: (before, after) => this.#updated(before, after),
      delete: (pod) => this.#deleted(pod),
    });
  }

  /** Whether the cache shows all creations and deletions for this owner. */
  async satisfiedExpectations(key: string, owner: T): Promise<boolean> {
    const listFromServer = async (): Promise<coreV1.Pod[]> => {
      const { items } = await this.#ctx.transport.list<coreV1.Pod>({
        ...pods,
        namespace: owner.metadata.namespace,
      });
      return items.filter((pod) => isControlledBy(pod, owner));
    };
    await this.#expectations.relistIfUncertain(key, listFromServer, () =>
      this.pods.lister.byIndex(byController.name, byController.ownerKey(owner)),
    );
    return this.#expectations.pendingWrites(key, this.pods).length === 0;
  }

  forget(key: string): void {
    this.#expectations.forget(key);
    this.refusals.forget(key);
    this.#lastSuccessfulCreate.delete(key);
  }

  /** The key of the pod's controller, if its kind and UID match a cached owner. */
  ownerKey(pod: coreV1.Pod): string | undefined {
    const ref = controllerOf(pod);
    if (!ref || ref.kind !== this.#options.ownerCollection.kind) return undefined;
    const key = `${pod.metadata.namespace}/${ref.name}`;
    return this.owners.lister.get(key)?.metadata.uid === ref.uid ? key : undefined;
  }

  #added(pod: coreV1.Pod): void {
    if (pod.metadata.deletionTimestamp) {
      this.#deleted(pod);
      return;
    }
    const key = this.ownerKey(pod);
    if (key) this.#options.enqueue(key, pod);
    else if (!controllerOf(pod)) this.#enqueueAdopters(pod);
  }

  #updated(before: coreV1.Pod, after: coreV1.Pod): void {
    const key = this.ownerKey(after);
    const previousKey = this.ownerKey(before);
    if (previousKey && previousKey !== key) this.#options.enqueue(previousKey, after);
    if (key) this.#options.enqueue(key, after);
    else if (!controllerOf(after) && !after.metadata.deletionTimestamp)
      this.#enqueueAdopters(after);
  }

  #deleted(pod: coreV1.Pod): void {
    const key = this.ownerKey(pod);
    if (key) this.#options.enqueue(key, pod);
  }

  #enqueueAdopters(pod: coreV1.Pod): void {
    for (const owner of this.owners.lister.list(pod.metadata.namespace))
      if (this.#options.matcher(owner)(pod.metadata.labels))
        this.#options.enqueue(keyOf(owner), pod);
  }

  /**
   * Adopts matching orphans, releases pods that no longer match, and returns the owner's pods.
   * @param filter what a pod must satisfy besides the selector
   */
  async claimPods(
    owner: T,
    filter: (pod: coreV1.Pod) => boolean = () => true,
  ): Promise<coreV1.Pod[]> {
    const { ownerCollection, events, matcher, finalizer, adoptsFinished } = this.#options;
    const orphans = this.pods.lister.byIndex(
      byController.name,
      byController.orphanKey(owner.metadata.namespace),
    );
    // A pod's events reach its owner by kind and name, so the UID alone does not make it a child.
    const controlled = this.pods.lister
      .byIndex(byController.name, byController.ownerKey(owner))
      .filter((pod) => {
        const reference = controllerOf(pod);
        return reference?.kind === ownerCollection.kind && reference.name === owner.metadata.name;
      });
    const children = [...controlled, ...(adoptsFinished ? orphans : orphans.filter(isActive))];
    const matches = matcher(owner);
    const isMatch = (labels: coreV1.Pod["metadata"]["labels"], pod: coreV1.Pod): boolean =>
      matches(labels) && filter(pod);
    const claimed = claimObjects(ownerCollection, owner, pods, children, isMatch, finalizer);
    if (claimed.adopt.length > 0)
      await recheckDeletionTimestamp(this.#ctx.transport, ownerCollection, owner);
    const adopted = await adoptAndRelease(this.#ctx.transport, events, claimed);
    return claimed.owned.map((pod) => adopted.get(pod.metadata.uid ?? "") ?? pod);
  }

  /** Creates the pods in slow-start batches. */
  async create(
    key: string,
    owner: T,
    toCreate: readonly coreV1.Pod[],
  ): Promise<PodControlFailure | undefined> {
    const refusal = toCreate.length > 0 && this.refusals.standing(owner);
    if (refusal)
      return {
        reason: "FailedCreate",
        message: errorMessage(refusal),
        error: refusal,
        undone: toCreate,
      };
    const { events } = this.#options;
    const { generation } = owner.metadata;
    const before = this.#lastSuccessfulCreate.get(key);
    const done = new Set<number>();
    const createPod = async (i: number) => {
      try {
        const created = await execute(this.#ctx.transport, events, create(pods, toCreate[i]!));
        done.add(i);
        if (created) this.#expectations.expectWrite(key, created);
        this.#recordEvent(
          owner,
          "Normal",
          "SuccessfulCreate",
          `Created pod: ${created?.metadata.name}`,
        );
      } catch (error) {
        if (isNamespaceTerminating(error)) return;
        this.#expectations.recordFailure(key, error);
        this.#recordEvent(
          owner,
          "Warning",
          "FailedCreate",
          `Error creating: ${errorMessage(error)}`,
        );
        throw error;
      }
    };
    // The API server has just accepted pods from this template, so the slow start need not begin at
    // one. Scaling changes the generation, but not the pods.
    const [pod] = toCreate;
    const isSameTemplate =
      before && (before.generation === generation || deepEqual(before.pod, pod));
    const { error } = await slowStartBatch(
      toCreate.length,
      createPod,
      isSameTemplate ? before.count : 1,
    );
    if (error === undefined && pod) {
      this.#lastSuccessfulCreate.set(key, { generation, pod, count: toCreate.length });
      this.refusals.forget(key);
    } else if (error !== undefined) this.#lastSuccessfulCreate.delete(key);
    if (error === undefined) return undefined;
    this.refusals.record(owner, error, () => this.#options.enqueue(key, pod!));
    const undone = toCreate.filter((_, i) => !done.has(i));
    return { reason: "FailedCreate", message: errorMessage(error), error, undone };
  }

  /** Calls `prepare` on each pod before deleting it. */
  async remove(
    key: string,
    owner: T,
    toDelete: readonly coreV1.Pod[],
    prepare?: (pod: coreV1.Pod) => Promise<void>,
  ): Promise<PodControlFailure | undefined> {
    const results = await Promise.allSettled(
      toDelete.map(async (pod) => {
        await prepare?.(pod);
        try {
          await execute(this.#ctx.transport, this.#options.events, remove(pods, pod));
          this.#expectations.expectDeletion(key, pod);
          this.#recordEvent(
            owner,
            "Normal",
            "SuccessfulDelete",
            `Deleted pod: ${pod.metadata.name}`,
          );
        } catch (error) {
          this.#expectations.recordFailure(key, error);
          this.#recordEvent(
            owner,
            "Warning",
            "FailedDelete",
            `Error deleting: ${errorMessage(error)}`,
          );
          throw error;
        }
      }),
    );
    const failed = results.find((r) => r.status === "rejected");
    if (!failed) return undefined;
    const undone = toDelete.filter((_, i) => results[i]!.status === "rejected");
    return {
      reason: "FailedDelete",
      message: `unable to delete pods: ${errorMessage(failed.reason)}`,
      error: failed.reason,
      undone,
    };
  }

  /** Creates and deletes pods concurrently. */
  async createAndRemove(
    key: string,
    owner: T,
    toCreate: readonly coreV1.Pod[],
    toDelete: readonly coreV1.Pod[],
    prepare?: (pod: coreV1.Pod) => Promise<void>,
  ): Promise<PodControlFailure | undefined> {
    if (toCreate.length === 0 && toDelete.length === 0) return undefined;
    const [created, deleted] = await Promise.all([
      this.create(key, owner, toCreate),
      this.remove(key, owner, toDelete, prepare),
    ]);
    return created ?? deleted;
  }

  #recordEvent(owner: T, type: "Normal" | "Warning", reason: string, message: string): void {
    this.#options.events.event(
      referenceTo(owner, this.#options.ownerCollection),
      type,
      reason,
      message,
    );
  }
}
