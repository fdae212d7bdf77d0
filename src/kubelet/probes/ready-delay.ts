// A container without a readiness or startup probe is ready in the first status that shows it
// running, so that status waits until the container has run for a moment. Upstream notices a start
// up to a second later, by which time a container that crashes at once has ended. If that one were
// ready, a rollout would replace healthy pods with it.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { longRunningContainers } from "../../api/rules/pods.ts";
import type { Clock, Timer } from "../../platform/time/clock.ts";
import { findContainer, type RuntimeContainer, type RuntimePod } from "../../pod/runtime-pod.ts";

export interface ReadyDelayOptions {
  /** Milliseconds from the container's start. */
  delay: number;
  /** Resolves if the container is seen to work, so that the rest of the delay would show nothing. */
  whenWorking?: ((id: string) => Promise<void> | undefined) | undefined;
  /** Reads the pod from the runtime, because the kubelet may not have heard of an exit yet. */
  refresh(podUid: string): Promise<RuntimePod>;
  /** Called after such a read, which ends the wait whatever it found. */
  onChecked(podUid: string): void;
  clock: Clock;
}

/** Milliseconds after which a failed read is repeated. */
const RETRY_PERIOD = 1000;

/** What the pod's status says about this run of a container. */
export const reportedStatus = (
  { status }: coreV1.Pod,
  id: string,
): coreV1.ContainerStatus | undefined =>
  [...(status?.containerStatuses ?? []), ...(status?.initContainerStatuses ?? [])].find(
    ({ containerID }) => containerID?.endsWith(`://${id}`),
  );

export class ReadyDelay {
  readonly #o: ReadyDelayOptions;
  /** The IDs of the running containers without such a probe, by pod UID. */
  readonly #known = new Map<string, ReadonlySet<string>>();
  /** The timers of those that no status may show yet, by container ID. */
  readonly #waiting = new Map<string, Timer>();

  constructor(options: ReadyDelayOptions) {
    this.#o = options;
  }

  /** Whether one of the pod's containers has only just started. */
  isWaiting(podUid: string): boolean {
    return this.#known.get(podUid)?.isDisjointFrom(this.#waiting) === false;
  }

  /** Follows the containers that the pod's status is about to show as running. */
  sync(pod: coreV1.Pod, rt: RuntimePod): void {
    const uid = pod.metadata.uid!;
    const running = longRunningContainers(pod.spec)
      .filter(({ readinessProbe, startupProbe }) => !readinessProbe && !startupProbe)
      .flatMap(({ name }) => findContainer(rt, name) ?? [])
      .filter(({ state }) => state === "running");
    const known = this.#known.get(uid) ?? new Set<string>();
    const ids = new Set(running.map(({ id }) => id));
    for (const id of known.difference(ids)) this.#endWait(id);
    for (const container of running) if (!known.has(container.id)) this.#add(pod, container);
    this.#known.set(uid, ids);
  }

  remove(podUid: string): void {
    for (const id of this.#known.get(podUid) ?? []) this.#endWait(id);
    this.#known.delete(podUid);
  }

  stop(): void {
    for (const uid of this.#known.keys()) this.remove(uid);
  }

  #add(pod: coreV1.Pod, { id, startedAt }: RuntimeContainer): void {
    const { delay, clock } = this.#o;
    // After a kubelet restart, a ready container stays so, even if the wall clock was set back.
    if (reportedStatus(pod, id)?.ready) return;
    const left = delay - Math.max(0, clock.now() - startedAt);
    if (left <= 0) return;
    this.#wait(pod.metadata.uid!, id, left);
    void this.#o.whenWorking?.(id)?.then(() => {
      if (!this.#waiting.has(id)) return;
      this.#waiting.get(id)!.cancel();
      this.#wait(pod.metadata.uid!, id, 0);
    });
  }

  #wait(podUid: string, id: string, ms: number): void {
    const timer = this.#o.clock.after(ms, () => void this.#check(podUid, id));
    this.#waiting.set(id, timer);
  }

  async #check(podUid: string, id: string): Promise<void> {
    // The PLEG logs the failures of the runtime.
    const rt = await this.#o.refresh(podUid).catch(() => undefined);
    if (!this.#waiting.has(id)) return;
    if (!rt) return this.#wait(podUid, id, RETRY_PERIOD);
    this.#waiting.delete(id);
    this.#o.onChecked(podUid);
  }

  #endWait(id: string): void {
    this.#waiting.get(id)?.cancel();
    this.#waiting.delete(id);
  }
}
