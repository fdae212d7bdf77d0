// What the shells of all kinds that own pods have in common: they hear of their
// pods, claim them, and make and delete them without doing so twice.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import type { LabelMatcher } from "../../api/rules/label-matcher.ts";
import { isActive } from "../../api/rules/pods.ts";
import { isNamespaceTerminating } from "../../api/status.ts";
import { type EventSink, referenceTo } from "../../client/events.ts";
import type { Informer } from "../../client/informer.ts";
import { type Collection, keyOf, pods } from "../../client/resources.ts";
import { type ControllerContext, confirmAlive, execute, settleClaims } from "./context.ts";
import { byController, claim, controllerOf, isControlledBy } from "./owners.ts";
import { slowStart } from "./slow-start.ts";
import { UnseenWrites } from "./unseen-writes.ts";
import { create, remove } from "./write.ts";

/** Why a try to make or delete pods did not work. */
export interface Failed {
  reason: "FailedCreate" | "FailedDelete";
  message: string;
  error: unknown;
}

export interface PodControlOptions<T extends KubeObject> {
  /** The kind that owns. */
  of: Collection<T>;
  events: EventSink;
  matcher(owner: T): LabelMatcher;
  /** Put on pods that are adopted. */
  finalizer?: string;
  /** Whether pods that have finished are adopted too. */
  adoptsFinished?: boolean;
  /** Called with the key of each owner that a pod's change concerns. */
  wake(key: string, pod: coreV1.Pod): void;
}

export class PodControl<T extends KubeObject> {
  readonly owners: Informer<T>;
  readonly pods: Informer<coreV1.Pod>;
  readonly #ctx: ControllerContext;
  readonly #options: PodControlOptions<T>;
  readonly #unseen: UnseenWrites;
  /** How many pods were made last, none of which was refused, and for which generation of the owner. */
  readonly #accepted = new Map<string, { generation: number | undefined; count: number }>();

  constructor(ctx: ControllerContext, options: PodControlOptions<T>) {
    this.#ctx = ctx;
    this.#options = options;
    this.#unseen = new UnseenWrites(ctx.clock);
    this.owners = ctx.informers.for(options.of).addIndex(byController.name, byController.values);
    this.pods = ctx.informers.for(pods).addIndex(byController.name, byController.values);
    this.owners.on({ delete: (o) => this.forget(keyOf(o)) });
    this.pods.on({
      add: (pod) => this.#added(pod),
      update: (before, after) => this.#updated(before, after),
      delete: (pod) => this.#deleted(pod),
    });
  }

  /** The cache shows all that was done for this owner. */
  async settled(key: string, owner: T): Promise<boolean> {
    const live = async (): Promise<coreV1.Pod[]> => {
      const { items } = await this.#ctx.transport.list<coreV1.Pod>({ ...pods, namespace: owner.metadata.namespace });
      return items.filter((pod) => isControlledBy(pod, owner));
    };
    await this.#unseen.confirm(key, live, () => this.pods.lister.byIndex(byController.name, byController.of(owner)));
    return this.#unseen.pending(key, this.pods).length === 0;
  }

  forget(key: string): void {
    this.#unseen.forget(key);
    this.#accepted.delete(key);
  }

  /** The key of the owner that controls the pod, if it is of this kind and the very one. */
  ownerKey(pod: coreV1.Pod): string | undefined {
    const ref = controllerOf(pod);
    if (!ref || ref.kind !== this.#options.of.kind) return undefined;
    const key = `${pod.metadata.namespace}/${ref.name}`;
    return this.owners.lister.get(key)?.metadata.uid === ref.uid ? key : undefined;
  }

  #added(pod: coreV1.Pod): void {
    if (pod.metadata.deletionTimestamp) {
      this.#deleted(pod);
      return;
    }
    const key = this.ownerKey(pod);
    if (key) this.#options.wake(key, pod);
    else if (!controllerOf(pod)) this.#wakeAdopters(pod);
  }

  #updated(before: coreV1.Pod, after: coreV1.Pod): void {
    const key = this.ownerKey(after);
    const past = this.ownerKey(before);
    if (past && past !== key) this.#options.wake(past, after);
    if (key) this.#options.wake(key, after);
    else if (!controllerOf(after) && !after.metadata.deletionTimestamp) this.#wakeAdopters(after);
  }

  #deleted(pod: coreV1.Pod): void {
    const key = this.ownerKey(pod);
    if (key) this.#options.wake(key, pod);
  }

  #wakeAdopters(pod: coreV1.Pod): void {
    for (const owner of this.owners.lister.list(pod.metadata.namespace))
      if (this.#options.matcher(owner)(pod.metadata.labels)) this.#options.wake(keyOf(owner), pod);
  }

  /** All pods of the owner, after adopting those that match and letting go those that do not. */
  async claim(owner: T, filter: (pod: coreV1.Pod) => boolean = () => true): Promise<coreV1.Pod[]> {
    const { of, events, matcher, finalizer, adoptsFinished } = this.#options;
    const orphans = this.pods.lister.byIndex(byController.name, byController.orphans(owner.metadata.namespace));
    const children = [
      ...this.pods.lister.byIndex(byController.name, byController.of(owner)),
      ...(adoptsFinished ? orphans : orphans.filter(isActive)),
    ].filter(filter);
    const claimed = claim(of, owner, pods, children, matcher(owner), finalizer);
    if (claimed.adopt.length > 0) await confirmAlive(this.#ctx.transport, of, owner);
    const adopted = await settleClaims(this.#ctx.transport, events, claimed);
    return claimed.owned.map((pod) => adopted.get(pod.metadata.uid ?? "") ?? pod);
  }

  /** Makes the pods, in growing batches. */
  async create(key: string, owner: T, wanted: readonly coreV1.Pod[]): Promise<Failed | undefined> {
    const { events } = this.#options;
    const { generation } = owner.metadata;
    const before = this.#accepted.get(key);
    const make = async (i: number) => {
      try {
        const made = await execute(this.#ctx.transport, events, create(pods, wanted[i]!));
        if (made) this.#unseen.wrote(key, made);
        this.#say(owner, "Normal", "SuccessfulCreate", `Created pod: ${made?.metadata.name}`);
      } catch (error) {
        if (isNamespaceTerminating(error)) return;
        this.#unseen.failed(key, error);
        this.#say(owner, "Warning", "FailedCreate", `Error creating: ${messageOf(error)}`);
        throw error;
      }
    };
    // Pods like these were accepted a moment ago, so there is no need to begin with one.
    const { error } = await slowStart(wanted.length, make, before?.generation === generation ? before?.count : 1);
    if (error === undefined && wanted.length > 0) this.#accepted.set(key, { generation, count: wanted.length });
    else if (error !== undefined) this.#accepted.delete(key);
    if (error === undefined) return undefined;
    return { reason: "FailedCreate", message: messageOf(error), error };
  }

  /** `prepare` is done to each pod before it is deleted. */
  async remove(
    key: string,
    owner: T,
    victims: readonly coreV1.Pod[],
    prepare?: (pod: coreV1.Pod) => Promise<void>,
  ): Promise<Failed | undefined> {
    const results = await Promise.allSettled(
      victims.map(async (pod) => {
        await prepare?.(pod);
        try {
          await execute(this.#ctx.transport, this.#options.events, remove(pods, pod));
          this.#unseen.deleted(key, pod);
          this.#say(owner, "Normal", "SuccessfulDelete", `Deleted pod: ${pod.metadata.name}`);
        } catch (error) {
          this.#unseen.failed(key, error);
          this.#say(owner, "Warning", "FailedDelete", `Error deleting: ${messageOf(error)}`);
          throw error;
        }
      }),
    );
    const failed = results.find((r) => r.status === "rejected");
    return failed ? { reason: "FailedDelete", message: messageOf(failed.reason), error: failed.reason } : undefined;
  }

  /** Both in one go, for kinds that replace pods. */
  async createAndRemove(
    key: string,
    owner: T,
    wanted: readonly coreV1.Pod[],
    victims: readonly coreV1.Pod[],
    prepare?: (pod: coreV1.Pod) => Promise<void>,
  ): Promise<Failed | undefined> {
    if (wanted.length === 0 && victims.length === 0) return undefined;
    const [made, gone] = await Promise.all([this.create(key, owner, wanted), this.remove(key, owner, victims, prepare)]);
    return made ?? gone;
  }

  #say(owner: T, type: "Normal" | "Warning", reason: string, message: string): void {
    this.#options.events.event(referenceTo(owner, this.#options.of), type, reason, message);
  }
}

export const messageOf = (error: unknown) => (error instanceof Error ? error.message : String(error));
