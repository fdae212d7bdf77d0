// Limits how fast a workload replaces its pods. Pods that end as soon as they exist would otherwise
// fill the store as fast as the CPU allows. The limit is the request rate of upstream's controllers.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { condition } from "../../api/rules/conditions.ts";
import { isActive } from "../../api/rules/pods.ts";
import { keyOf } from "../../client/resources.ts";
import type { WorkQueue } from "../../client/workqueue.ts";
import { TokenBucket } from "../../platform/time/token-bucket.ts";
import type { ControllerContext } from "./context.ts";
import type { PodControl } from "./pod-control.ts";

/** The defaults of upstream's --kube-api-qps and --kube-api-burst. */
const PODS_PER_SECOND = 20;
const BURST = 30;
/** Added to the burst, so that a large workload starts, and survives a few failures, at once. */
const PODS_PER_REPLICA = 4;
/** A loop is reported if pods last fewer seconds than this, on average. */
const STABLE_AGE = 10;

interface Limit {
  /** A workload whose spec or size has changed starts again. */
  readonly version: string;
  readonly bucket: TokenBucket;
  /** Runs out sooner than `bucket`, if pods do not last. */
  readonly stable: TokenBucket;
  isReported: boolean;
  /** Whether the newest pod was one too many for `stable`, and has not been waited for. */
  isUnstable: boolean;
  readonly loop: { name: string };
  /** Whether the workload waits for a token. */
  isWaiting: boolean;
  /** Milliseconds by which its waits ended late. They earn no tokens. */
  lateness: number;
  lastEnded?: coreV1.Pod;
}

/** A client that deletes one replacement after another may be a test that waits for each. */
function isDeletedByClient(pod: coreV1.Pod): boolean {
  const reason = condition(pod, "DisruptionTarget")?.reason;
  if (reason) return reason === "EvictionByEvictionAPI";
  return pod.metadata.deletionTimestamp !== undefined || isActive(pod);
}

export class Replacements<T extends KubeObject> {
  readonly #ctx: ControllerContext;
  readonly #queue: WorkQueue;
  readonly #limits = new Map<string | undefined, Limit>();

  constructor(ctx: ControllerContext, control: PodControl<T>, queue: WorkQueue) {
    this.#ctx = ctx;
    this.#queue = queue;
    const onEnded = (pod: coreV1.Pod): void => {
      const limit = this.#limits.get(control.ownerKey(pod));
      if (limit) limit.lastEnded = pod;
    };
    control.owners.on({ delete: (owner) => void this.#limits.delete(keyOf(owner)) });
    control.pods.on({
      // A pod is paid for once it exists, so a refused one costs nothing.
      add: (pod) => this.#onCreated(control.ownerKey(pod)),
      update: (before, pod) => {
        if (isActive(before) && !isActive(pod)) onEnded(pod);
      },
      delete: onEnded,
    });
  }

  /**
   * Whether the workload may create its missing pods now. If not, it is requeued.
   * @param replicas how many pods it should have
   */
  mayCreate(owner: T, replicas: number): boolean {
    const key = keyOf(owner);
    const version = [owner.metadata.uid, owner.metadata.generation, replicas].join();
    let limit = this.#limits.get(key);
    if (limit?.version !== version) {
      const burst = BURST + PODS_PER_REPLICA * replicas;
      limit = {
        version,
        bucket: new TokenBucket(PODS_PER_SECOND, burst),
        stable: new TokenBucket(replicas / STABLE_AGE, burst),
        isReported: false,
        isUnstable: false,
        loop: { name: `the ${this.#queue.name} ${key} keeps replacing its pods` },
        isWaiting: false,
        lateness: 0,
      };
      this.#limits.set(key, limit);
    }
    if (!limit.isWaiting) this.#waitForToken(key, limit);
    return !limit.isWaiting;
  }

  #waitForToken(key: string, limit: Limit): void {
    const { clock } = this.#ctx;
    const delay = Math.ceil(limit.bucket.delay(clock.elapsed() - limit.lateness));
    // A test clock can slow a loop down only if it passes through a timer.
    const isLoop = limit.isUnstable && limit.lastEnded && !isDeletedByClient(limit.lastEnded);
    limit.isUnstable = false;
    if (delay === 0 && !isLoop) return;
    const due = clock.elapsed() + delay;
    const resume = (): void => {
      limit.isWaiting = false;
      limit.lateness += Math.max(0, clock.elapsed() - due);
      this.#queue.add(key);
    };
    limit.isWaiting = true;
    clock.after(delay, resume, { ref: false, isDeadline: true, loop: limit.loop });
  }

  #onCreated(key: string | undefined): void {
    const limit = this.#limits.get(key);
    if (!limit) return;
    const now = this.#ctx.clock.elapsed() - limit.lateness;
    limit.bucket.reserve(now);
    limit.isUnstable = !limit.stable.tryTake(now);
    if (!limit.isUnstable || limit.isReported) return;
    limit.isReported = true;
    const pod = limit.lastEnded;
    const reason = pod && (pod.status?.message ?? condition(pod, "DisruptionTarget")?.message);
    this.#ctx.log.warn(
      `Pods keep ending right after their creation; replacing at most ${PODS_PER_SECOND} per second`,
      { queue: this.#queue.name, key, pod: pod?.metadata.name, reason },
    );
  }
}
