// The status manager writes pod statuses to the API server. Each pod has at most one patch in
// flight, and the latest status is sent next.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isConflict, isForbidden, isNotFound } from "../../api/status.ts";
import { pods } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import type { Logger } from "../../platform/log.ts";
import { Backoff } from "../../platform/time/backoff.ts";
import { type Clock, realClock, wait } from "../../platform/time/clock.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import { isStaticPod } from "../../pod/labels.ts";
import {
  preserveTerminalPhase,
  preserveTerminatedStates,
  statusPatch,
} from "../../pod/status-patch.ts";

interface Entry {
  /** The UID in the API. For a static pod, it is that of the mirror pod, if one exists. */
  uid: string | undefined;
  namespace: string;
  name: string;
  spec: coreV1.PodSpec;
  isStatic: boolean;
  /** The status that the API server is known to have. */
  apiStatus: coreV1.PodStatus;
  /** What the kubelet wrote last. Unlike `apiStatus`, it has no later change of other components. */
  writtenStatus?: coreV1.PodStatus;
  pendingStatus?: coreV1.PodStatus;
  /**
   * Whether the next patch removes the pod condition in which the scheduler recorded its evaluation
   * of a deferred resize.
   */
  clearResizeEvaluation?: boolean;
  writing?: Promise<void>;
  /** The latest version of the pod that the watch showed during a write. */
  seenWhileWriting?: coreV1.Pod;
  /** The resourceVersion of the last write, until the watch has shown it. */
  awaitedVersion?: number;
  isRemoved: boolean;
}

export type AdaptStatus = (pod: coreV1.Pod, status: coreV1.PodStatus) => coreV1.PodStatus;

export class StatusManager {
  readonly #adapt: AdaptStatus | undefined;
  readonly #clock: Clock;
  readonly #transport: ApiTransport;
  readonly #log: Logger;
  readonly #entries = new Map<string, Entry>();
  /** By the static pod's UID. A mirror pod can outlive the entry of a pod that starts again. */
  readonly #mirrors = new Map<string, coreV1.Pod>();
  readonly #stop = new AbortController();

  constructor(transport: ApiTransport, log: Logger, clock: Clock = realClock, adapt?: AdaptStatus) {
    this.#adapt = adapt;
    this.#clock = clock;
    this.#transport = transport;
    this.#log = log;
  }

  /** Queues a status without waiting. */
  set(pod: coreV1.Pod, status: coreV1.PodStatus, clearResizeEvaluation = false): void {
    const uid = pod.metadata.uid!;
    const entry = this.#entries.getOrInsertComputed(uid, () =>
      this.#entry(pod, isStaticPod(pod) ? this.#mirrors.get(uid) : pod),
    );
    entry.pendingStatus = this.#adapt?.(pod, status) ?? status;
    entry.clearResizeEvaluation ||= clearResizeEvaluation;
    if (entry.uid) entry.writing ??= this.#write(entry);
  }

  /** Called when a mirror pod is created, updated or deleted. */
  setMirrorPod(pod: coreV1.Pod, mirror: coreV1.Pod | undefined): void {
    const uid = pod.metadata.uid!;
    if (mirror) this.#mirrors.set(uid, mirror);
    else this.#mirrors.delete(uid);
    const entry = this.#entries.get(uid);
    if (!entry) return;
    if (entry.uid === mirror?.metadata.uid) {
      if (mirror) this.#restore(entry, mirror);
      return;
    }
    entry.uid = mirror?.metadata.uid;
    entry.pendingStatus ??= entry.apiStatus;
    entry.apiStatus = mirror?.status ?? {};
    if (entry.uid) entry.writing ??= this.#write(entry);
  }

  /** Whether the API has the newest status of a pod. */
  isPublished(uid: string): boolean {
    return this.#entries.get(uid)?.pendingStatus === undefined;
  }

  #entry(pod: coreV1.Pod, inApi: coreV1.Pod | undefined): Entry {
    return {
      uid: inApi?.metadata.uid,
      namespace: pod.metadata.namespace!,
      name: pod.metadata.name!,
      spec: pod.spec,
      isStatic: isStaticPod(pod),
      apiStatus: inApi?.status ?? {},
      isRemoved: false,
    };
  }

  /**
   * Records the status that the API server now has for a pod. If another client overwrote the
   * kubelet's status, writes it again.
   */
  observeApiStatus(pod: coreV1.Pod): void {
    const entry = this.#entries.get(pod.metadata.uid!);
    if (entry) this.#restore(entry, pod);
  }

  #restore(entry: Entry, pod: coreV1.Pod): void {
    if (pod.metadata.uid !== entry.uid) return;
    if (entry.writing) {
      entry.seenWhileWriting = pod;
      return;
    }
    if (Number(pod.metadata.resourceVersion) < (entry.awaitedVersion ?? 0)) return;
    entry.awaitedVersion = undefined;
    const last = entry.pendingStatus ?? entry.writtenStatus ?? entry.apiStatus;
    entry.apiStatus = pod.status ?? {};
    if (!statusPatch(entry.apiStatus, last)) return;
    entry.pendingStatus = last;
    entry.writing = this.#write(entry);
  }

  /** Resolves when the newest status is written, or the pod is gone. */
  async waitForFlush(uid: string): Promise<void> {
    for (let entry = this.#entries.get(uid); entry?.writing; entry = this.#entries.get(uid))
      await entry.writing;
  }

  forget(uid: string): void {
    const entry = this.#entries.get(uid);
    if (entry) entry.isRemoved = true;
    this.#entries.delete(uid);
  }

  async stop(): Promise<void> {
    const writing = [...this.#entries.values()].map((e) => e.writing);
    await waitAtMost(Promise.all(writing), 1000, this.#clock);
    this.#stop.abort();
  }

  /** Whether the pod was replaced by another with the same name. */
  async #replaced(entry: Entry): Promise<boolean> {
    try {
      const pod = await this.#transport.get<coreV1.Pod>({
        ...pods,
        namespace: entry.namespace,
        name: entry.name,
      });
      return pod.metadata.uid !== entry.uid;
    } catch (error) {
      // Forbidden also means replaced: the Node authorizer denies reading a pod that is bound to
      // another node.
      return isNotFound(error) || isForbidden(error);
    }
  }

  async #write(entry: Entry): Promise<void> {
    // Yield once, so that consecutive synchronous `set` calls are coalesced into one patch.
    await Promise.resolve();
    const backoff = new Backoff({ initial: 50, max: 10_000, factor: 2, jitter: 0.5 });
    const failures = new FailureLog({
      log: this.#log,
      clock: this.#clock,
      recovery: "Updated status for pod",
      fields: { pod: `${entry.namespace}/${entry.name}` },
    });
    try {
      while (entry.pendingStatus && entry.uid && !entry.isRemoved && !this.#stop.signal.aborted) {
        const { uid, pendingStatus } = entry;
        // A mirror pod cannot end its static pod.
        const desired = entry.isStatic
          ? pendingStatus
          : preserveTerminalPhase(entry.apiStatus, pendingStatus);
        const allowed = preserveTerminatedStates(entry.spec, entry.apiStatus, desired);
        const { clearResizeEvaluation } = entry;
        entry.clearResizeEvaluation = false;
        const patch = statusPatch(entry.apiStatus, allowed, clearResizeEvaluation);
        if (patch) {
          try {
            const written = await this.#transport.patch<coreV1.Pod>(
              { ...pods, namespace: entry.namespace, name: entry.name, subresource: "status" },
              "strategic",
              {
                metadata: { uid: entry.uid },
                status: patch,
              },
            );
            entry.awaitedVersion = Number(written.metadata.resourceVersion);
          } catch (error) {
            if (entry.uid !== uid) continue;
            // The pod was deleted, or replaced by another of the same name.
            // For a mirror pod, `setMirrorPod` says so; a rejected one gets no later status.
            const mayBeReplaced = !entry.isStatic && (isConflict(error) || isForbidden(error));
            if (isNotFound(error) || (mayBeReplaced && (await this.#replaced(entry)))) return;
            entry.clearResizeEvaluation ||= clearResizeEvaluation;
            failures.failed("Failed to update status for pod", error);
            await wait(this.#clock, backoff.next());
            continue;
          }
          backoff.reset();
          failures.succeeded();
        }
        // A mirror pod that was replaced meanwhile needs the whole status.
        if (entry.uid !== uid) continue;
        entry.apiStatus = allowed;
        entry.writtenStatus = allowed;
        if (entry.pendingStatus === pendingStatus) entry.pendingStatus = undefined;
      }
    } finally {
      entry.writing = undefined;
    }
    const seen = entry.seenWhileWriting;
    entry.seenWhileWriting = undefined;
    if (seen) this.#restore(entry, seen);
  }
}
