// The pod lifecycle event generator (PLEG) caches each pod's runtime state and reports changes. It
// follows the runtime's event stream, or else relists every second. A pod is also refreshed right
// after the kubelet acts on it, so starts never wait for a relist.

import { FailureLog } from "../../platform/failure-log.ts";
import type { Logger } from "../../platform/log.ts";
import { type Clock, type Timer, UNREF, wait } from "../../platform/time/clock.ts";
import { retry } from "../../platform/time/wait.ts";
import { POD_UID_LABEL } from "../../pod/labels.ts";
import {
  emptyRuntimePod,
  type RuntimeContainer,
  type RuntimePod,
  sortContainers,
  sortSandboxes,
} from "../../pod/runtime-pod.ts";
import type * as pb from "../../rpc/gen/cri/runtime_pb.ts";
import { ContainerEventType, PodSandboxState } from "../../rpc/gen/cri/runtime_pb.ts";
import { metrics } from "../model/metrics.ts";
import {
  type Cri,
  containerStates,
  formatRpcError,
  isRpcNotFound,
  isUnimplemented,
  podFromLabels,
  toContainer,
  toSandbox,
} from "./client.ts";
import { terminationMessage } from "./termination-message.ts";

const LIST_PERIOD = 1000;
const LIST_PERIOD_WITH_EVENTS = 60_000;
const RETRY_PERIOD = 1000;
const FIRST_POLL_DELAY = 15;
/**
 * Milliseconds for which the first list is retried, because a runtime that has just started may
 * answer some calls before others.
 */
const STARTUP_TIMEOUT = 20_000;
const STARTUP_RETRY_PERIOD = 50;
/** Consecutive failures that indicate a problem with the runtime rather than with one pod. */
const FAILURE_THRESHOLD = 3;

export interface PlegOptions {
  cri: Cri;
  log: Logger;
  /** Its family is that of each pod's first IP. The default is IPv4. */
  nodeIP?: string | undefined;
  /** Called for each pod that changed. */
  onPodChanged(uid: string): void;
  /** Called with every pod state that is read, including the empty state of a removed pod. */
  onPodObserved?(pod: RuntimePod): void;
  /** Reports a runtime error, or undefined on recovery. */
  onRuntimeError(text: string | undefined): void;
  clock: Clock;
}

/** Summarizes a pod's state for change detection. */
const fingerprint = ({
  sandboxes,
  containers,
}: Pick<RuntimePod, "sandboxes" | "containers">): string =>
  [...sandboxes.map((s) => `${s.id} ${s.ready}`), ...containers.map((c) => `${c.id} ${c.state}`)]
    .sort()
    .join();

/** Computes the same fingerprint from a list result. */
const listedFingerprint = (
  sandboxes: readonly pb.PodSandbox[],
  containers: readonly pb.Container[],
): string =>
  [
    ...sandboxes.map((s) => `${s.id} ${s.state === PodSandboxState.SANDBOX_READY}`),
    ...containers.map((c) => `${c.id} ${containerStates[c.state]}`),
  ]
    .sort()
    .join();

/**
 * Whether an event has the state of its whole pod. Some runtimes leave out the container that the
 * event is about.
 */
const hasFullPodStatus = ({
  containerId,
  containerEventType,
  podSandboxStatus,
  containersStatuses,
}: pb.ContainerEventResponse): boolean =>
  podFromLabels(podSandboxStatus?.labels ?? {}) !== undefined &&
  containerEventType !== ContainerEventType.CONTAINER_DELETED_EVENT &&
  (containerId === podSandboxStatus!.id || containersStatuses.some((c) => c.id === containerId));

export class Pleg {
  readonly #options: PlegOptions;
  readonly #pods = new Map<string, RuntimePod>();
  readonly #fingerprints = new Map<string, string>();
  /** The statuses of exited containers, which never change and so are fetched once. */
  readonly #exited = new Map<string, RuntimeContainer>();
  readonly #reads = new Map<string, { now: Promise<RuntimePod>; next?: Promise<RuntimePod> }>();
  readonly #polledPods = new Set<string>();
  readonly #stop = new AbortController();
  #timer: Timer | undefined;
  #hasEventStream = false;
  #isRelisting = false;
  #hasUnreadablePods = false;
  #lastRelistTime = 0;
  #relistStartedAt: number | undefined;
  #failures = 0;
  readonly #failureLog: FailureLog;

  constructor(options: PlegOptions) {
    this.#options = options;
    this.#failureLog = new FailureLog({
      log: options.log,
      clock: options.clock,
      recovery: "The container runtime responds again",
    });
  }

  /** Milliseconds since the epoch of the last complete list. */
  get lastRelistTime(): number {
    return this.#lastRelistTime;
  }

  get pods(): ReadonlyMap<string, RuntimePod> {
    return this.#pods;
  }

  get(uid: string): RuntimePod {
    return this.#pods.get(uid) ?? emptyRuntimePod(uid);
  }

  /** Reads all pods once, then follows the runtime. Rejects when the first list keeps failing. */
  async start(): Promise<void> {
    await retry(() => this.relist(), {
      interval: STARTUP_RETRY_PERIOD,
      timeout: STARTUP_TIMEOUT,
      signal: this.#stop.signal,
      clock: this.#options.clock,
    });
    void this.#watchEvents();
    this.#schedule();
  }

  stop(): void {
    this.#stop.abort();
    this.#timer?.cancel();
  }

  /** Schedules the next relist. */
  #schedule(period = this.#hasEventStream ? LIST_PERIOD_WITH_EVENTS : LIST_PERIOD): void {
    this.#timer?.cancel();
    if (this.#stop.signal.aborted) return;
    this.#timer = this.#options.clock.after(period, () => void this.#relistAndSchedule(), UNREF);
  }

  async #relistAndSchedule(): Promise<void> {
    // Failures of the event stream also schedule relists, which must not pile up behind a slow one.
    if (this.#isRelisting) return;
    this.#isRelisting = true;
    try {
      await this.relist();
      this.#schedule(this.#hasUnreadablePods ? RETRY_PERIOD : undefined);
    } catch (error) {
      this.#handleError(error);
    } finally {
      this.#isRelisting = false;
    }
  }

  #handleError(error: unknown): void {
    if (this.#stop.signal.aborted) return;
    const message = formatRpcError(error);
    this.#failureLog.failed("Failed to list pods from the container runtime; will retry", message);
    if (++this.#failures >= FAILURE_THRESHOLD) this.#options.onRuntimeError(message);
    this.#schedule(RETRY_PERIOD);
  }

  /** Lists everything and reads the pods that changed. */
  relist(): Promise<void> {
    const now = this.#options.clock.elapsed();
    if (this.#relistStartedAt !== undefined)
      metrics.relistInterval.observe((now - this.#relistStartedAt) / 1000);
    this.#relistStartedAt = now;
    return metrics.relist.time({}, () => this.#relist());
  }

  async #relist(): Promise<void> {
    const { runtime } = this.#options.cri;
    const [sandboxes, containers] = await Promise.all([
      runtime.listPodSandbox({}),
      runtime.listContainers({}),
    ]);
    const pods = new Map<string, { sandboxes: pb.PodSandbox[]; containers: pb.Container[] }>();
    const entryFor = (uid: string) => pods.getOrInsert(uid, { sandboxes: [], containers: [] });
    for (const s of sandboxes.items) {
      const pod = podFromLabels(s.labels);
      if (pod) entryFor(pod.uid).sandboxes.push(s);
    }
    for (const c of containers.containers) {
      const pod = podFromLabels(c.labels);
      if (pod) entryFor(pod.uid).containers.push(c);
    }
    const changed: string[] = [];
    for (const [uid, pod] of pods)
      if (this.#fingerprints.get(uid) !== listedFingerprint(pod.sandboxes, pod.containers))
        changed.push(uid);
    for (const uid of this.#pods.keys()) if (!pods.has(uid)) changed.push(uid);
    const unreadable: string[] = [];
    await Promise.all(
      changed.map(async (uid) => {
        try {
          await this.refresh(uid);
          this.#options.onPodChanged(uid);
        } catch (error) {
          // A pod that the first list lacked would be started a second time.
          if (this.#lastRelistTime === 0) throw error;
          // One pod must not make the node unready. The next list reads it again.
          unreadable.push(`${uid}: ${formatRpcError(error)}`);
        }
      }),
    );
    this.#lastRelistTime = this.#options.clock.now();
    this.#failures = 0;
    this.#hasUnreadablePods = unreadable.length > 0;
    if (this.#hasUnreadablePods)
      this.#failureLog.failed(
        "Failed to get pod status from the container runtime; will retry",
        unreadable.sort().join("; "),
      );
    else this.#failureLog.succeeded();
    this.#options.onRuntimeError(undefined);
  }

  /**
   * Reads one pod's state as of this call or later. Reads of a pod are serialized, so that an older
   * one never overwrites a newer.
   */
  refresh(uid: string): Promise<RuntimePod> {
    const running = this.#reads.get(uid);
    if (!running) return this.#trackRead(uid, this.#fetch(uid));
    running.next ??= running.now.then(
      () => this.#refreshAgain(uid),
      () => this.#refreshAgain(uid),
    );
    return running.next;
  }

  /** Records a read of the pod as in flight, so that later `refresh` calls wait for it. */
  #trackRead(uid: string, now: Promise<RuntimePod>): Promise<RuntimePod> {
    const first = { now, next: undefined as Promise<RuntimePod> | undefined };
    this.#reads.set(uid, first);
    const done = () => {
      if (!first.next && this.#reads.get(uid) === first) this.#reads.delete(uid);
    };
    now.then(done, done);
    return now;
  }

  #refreshAgain(uid: string): Promise<RuntimePod> {
    this.#reads.delete(uid);
    return this.refresh(uid);
  }

  async #fetch(uid: string): Promise<RuntimePod> {
    const { runtime } = this.#options.cri;
    const filter = { labelSelector: { [POD_UID_LABEL]: uid } };
    const [sandboxes, containers] = await Promise.all([
      runtime.listPodSandbox({ filter }),
      runtime.listContainers({ filter }),
    ]);
    return this.#read(uid, sandboxes.items, containers.containers);
  }

  async #read(
    uid: string,
    sandboxes: pb.PodSandbox[],
    containers: pb.Container[],
  ): Promise<RuntimePod> {
    const [statuses, found] = await Promise.all([
      Promise.all(sandboxes.map((s) => this.#sandbox(s.id))),
      Promise.all(containers.map((c) => this.#container(c))),
    ]);
    const present = sortSandboxes(
      statuses.filter((s) => s !== undefined).map((s) => toSandbox(s, this.#options.nodeIP)),
    );
    const newest = sandboxes.find(({ id }) => id === present[0]?.id) ?? sandboxes[0];
    const labelSource = newest ?? containers[0];
    const pod: RuntimePod = {
      ...(labelSource
        ? podFromLabels(labelSource.labels, newest?.annotations)!
        : { uid, name: "", namespace: "" }),
      sandboxes: present,
      containers: sortContainers(found.filter((c) => c !== undefined)),
    };
    this.#updateCache(pod);
    return pod;
  }

  #updateCache(pod: RuntimePod): void {
    this.#options.onPodObserved?.(pod);
    if (pod.sandboxes.length === 0 && pod.containers.length === 0) {
      for (const c of this.#pods.get(pod.uid)?.containers ?? []) this.#exited.delete(c.id);
      this.#pods.delete(pod.uid);
      this.#fingerprints.delete(pod.uid);
      return;
    }
    const containerIds = new Set(pod.containers.map((c) => c.id));
    for (const c of this.#pods.get(pod.uid)?.containers ?? [])
      if (!containerIds.has(c.id)) this.#exited.delete(c.id);
    this.#pods.set(pod.uid, pod);
    this.#fingerprints.set(pod.uid, fingerprint(pod));
  }

  async #sandbox(id: string): Promise<pb.PodSandboxStatus | undefined> {
    try {
      return (await this.#options.cri.runtime.podSandboxStatus({ podSandboxId: id })).status;
    } catch (error) {
      if (isRpcNotFound(error)) return undefined;
      throw error;
    }
  }

  async #container(c: pb.Container): Promise<RuntimeContainer | undefined> {
    const known = this.#exited.get(c.id);
    if (known) return known;
    try {
      const { status } = await this.#options.cri.runtime.containerStatus({ containerId: c.id });
      return status && (await this.#toContainer(status, c.podSandboxId));
    } catch (error) {
      if (isRpcNotFound(error)) return undefined;
      throw error;
    }
  }

  async #toContainer(status: pb.ContainerStatus, sandboxId: string): Promise<RuntimeContainer> {
    const known = this.#exited.get(status.id);
    if (known) return known;
    const container = toContainer(status, sandboxId);
    if (container.state === "exited") {
      container.message = await terminationMessage(status);
      this.#exited.set(container.id, container);
    }
    return container;
  }

  /**
   * Hints that a container of the pod will exit soon. Without an event stream, the pod is polled
   * with backoff up to the relist period.
   */
  pollForExit(uid: string): void {
    if (this.#hasEventStream || this.#polledPods.has(uid)) return;
    this.#polledPods.add(uid);
    const before = this.#fingerprints.get(uid);
    let delay = FIRST_POLL_DELAY;
    const poll = async () => {
      try {
        await this.refresh(uid);
      } catch (error) {
        this.#options.log.info(
          "Failed to get pod status from the container runtime",
          { uid, err: formatRpcError(error) },
          2,
        );
      }
      if (this.#fingerprints.get(uid) !== before) {
        this.#polledPods.delete(uid);
        this.#options.onPodChanged(uid);
      } else schedulePoll();
    };
    const schedulePoll = () => {
      delay *= 1.3;
      if (delay >= LIST_PERIOD || this.#stop.signal.aborted) this.#polledPods.delete(uid);
      else this.#options.clock.after(delay, () => void poll(), UNREF);
    };
    schedulePoll();
  }

  /** Like `pollForExit`, for the pod of a container or sandbox. Unknown IDs are ignored. */
  expectExit(id: string): void {
    for (const pod of this.#pods.values()) {
      if (pod.containers.some((c) => c.id === id) || pod.sandboxes.some((s) => s.id === id))
        return this.pollForExit(pod.uid);
    }
  }

  /** Follows the runtime's event stream until it ends. */
  async #watchEvents(): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      try {
        for await (const event of this.#options.cri.runtime.getContainerEvents({}, { signal })) {
          this.#hasEventStream = true;
          const uid = event.podSandboxStatus?.metadata?.uid;
          if (uid) void this.#handleEvent(uid, event);
        }
      } catch (error) {
        this.#hasEventStream = false;
        if (signal.aborted || isUnimplemented(error)) return;
        this.#options.log.info(
          "Container runtime event stream closed",
          { err: formatRpcError(error) },
          2,
        );
      }
      // Fall back to relisting until the stream reconnects.
      this.#hasEventStream = false;
      this.#schedule();
      await wait(this.#options.clock, RETRY_PERIOD, undefined, UNREF);
    }
  }

  /** Builds a pod's state from an event, without a CRI call. */
  async #podFromEvent(
    uid: string,
    { podSandboxStatus, containersStatuses }: pb.ContainerEventResponse,
  ): Promise<RuntimePod> {
    const sandbox = toSandbox(podSandboxStatus!, this.#options.nodeIP);
    const reported = await Promise.all(
      containersStatuses.map((status) => this.#toContainer(status, sandbox.id)),
    );
    const known = this.get(uid);
    const pod: RuntimePod = {
      ...podFromLabels(podSandboxStatus!.labels, podSandboxStatus!.annotations)!,
      sandboxes: sortSandboxes([sandbox, ...known.sandboxes.filter((s) => s.id !== sandbox.id)]),
      containers: sortContainers([
        ...reported,
        ...known.containers.filter((c) => c.sandboxId !== sandbox.id),
      ]),
    };
    this.#updateCache(pod);
    return pod;
  }

  async #handleEvent(uid: string, event: pb.ContainerEventResponse): Promise<void> {
    try {
      // A read in flight may be older or newer than the event, so query the runtime again instead
      // of using the event's status.
      if (this.#reads.has(uid) || !hasFullPodStatus(event)) await this.refresh(uid);
      else await this.#trackRead(uid, this.#podFromEvent(uid, event));
      this.#options.onPodChanged(uid);
    } catch (error) {
      this.#handleError(error);
    }
  }
}
