// The status manager writes pod statuses to the API server. Each pod has at most one patch in flight, and
// the latest status is sent next.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isConflict, isForbidden, isNotFound } from "../../api/status.ts";
import { pods } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Logger } from "../../platform/log.ts";
import { Backoff } from "../../platform/time/backoff.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import { isStaticPod } from "../../pod/labels.ts";
import { preserveTerminatedStates, statusPatch } from "../../pod/status-patch.ts";

interface Entry {
  /** The UID in the API. For a static pod, it is that of the mirror pod, if one exists. */
  uid: string | undefined;
  namespace: string;
  name: string;
  spec: coreV1.PodSpec;
  /** The status that the API server is known to have. */
  sent: coreV1.PodStatus;
  wanted?: coreV1.PodStatus;
  /** Whether the next patch removes the pod condition in which the scheduler recorded its evaluation of a deferred resize. */
  dropsEvaluation?: boolean;
  writing?: Promise<void>;
  gone: boolean;
}

export class StatusManager {
  readonly #transport: ApiTransport;
  readonly #log: Logger;
  readonly #entries = new Map<string, Entry>();
  readonly #stop = new AbortController();

  constructor(transport: ApiTransport, log: Logger) {
    this.#transport = transport;
    this.#log = log;
  }

  /** Queues a status without waiting. */
  set(pod: coreV1.Pod, status: coreV1.PodStatus, dropsEvaluation = false): void {
    const uid = pod.metadata.uid!;
    let entry = this.#entries.get(uid);
    if (!entry) {
      entry = this.#entry(pod, isStaticPod(pod) ? undefined : uid);
      this.#entries.set(uid, entry);
    }
    entry.wanted = status;
    entry.dropsEvaluation ||= dropsEvaluation;
    if (entry.uid) entry.writing ??= this.#write(entry);
  }

  /** Called when a mirror pod is created or deleted. */
  mirrored(pod: coreV1.Pod, mirror: coreV1.Pod | undefined): void {
    const entry = this.#entries.get(pod.metadata.uid!) ?? this.#entry(pod, undefined);
    this.#entries.set(pod.metadata.uid!, entry);
    if (entry.uid === mirror?.metadata.uid) return;
    entry.uid = mirror?.metadata.uid;
    entry.wanted ??= entry.sent;
    entry.sent = mirror?.status ?? {};
    if (entry.uid) entry.writing ??= this.#write(entry);
  }

  #entry(pod: coreV1.Pod, uid: string | undefined): Entry {
    return { uid, namespace: pod.metadata.namespace!, name: pod.metadata.name!, spec: pod.spec, sent: pod.status ?? {}, gone: false };
  }

  /** Records the status that the API server now has for a pod. If another client overwrote the kubelet's status, writes it again. */
  observed(pod: coreV1.Pod): void {
    const entry = this.#entries.get(pod.metadata.uid!);
    if (!entry || entry.writing) return;
    const last = entry.wanted ?? entry.sent;
    entry.sent = pod.status ?? {};
    if (statusPatch(entry.sent, last)) this.set(pod, last);
  }

  /** Resolves when the newest status is written, or the pod is gone. */
  async flushed(uid: string): Promise<void> {
    for (let entry = this.#entries.get(uid); entry?.writing; entry = this.#entries.get(uid)) await entry.writing;
  }

  forget(uid: string): void {
    const entry = this.#entries.get(uid);
    if (entry) entry.gone = true;
    this.#entries.delete(uid);
  }

  async stop(): Promise<void> {
    const writing = [...this.#entries.values()].map((e) => e.writing);
    await waitAtMost(Promise.all(writing), 1000);
    this.#stop.abort();
  }

  /** Whether the pod was replaced by another with the same name. */
  async #replaced(entry: Entry): Promise<boolean> {
    try {
      const pod = await this.#transport.get<coreV1.Pod>({ ...pods, namespace: entry.namespace, name: entry.name });
      return pod.metadata.uid !== entry.uid;
    } catch (error) {
      // Forbidden also means replaced: the Node authorizer denies reading a pod that is bound to another node.
      return isNotFound(error) || isForbidden(error);
    }
  }

  async #write(entry: Entry): Promise<void> {
    // Yield once, so that consecutive synchronous `set` calls are coalesced into one patch.
    await Promise.resolve();
    const backoff = new Backoff({ initial: 50, max: 10_000, factor: 2, jitter: 0.5 });
    try {
      while (entry.wanted && entry.uid && !entry.gone && !this.#stop.signal.aborted) {
        const wanted = entry.wanted;
        const allowed = preserveTerminatedStates(entry.spec, entry.sent, wanted);
        const { dropsEvaluation } = entry;
        entry.dropsEvaluation = false;
        const patch = statusPatch(entry.sent, allowed, dropsEvaluation);
        if (patch) {
          try {
            await this.#transport.patch({ ...pods, namespace: entry.namespace, name: entry.name, subresource: "status" }, "strategic", {
              metadata: { uid: entry.uid },
              status: patch,
            });
          } catch (error) {
            // The pod was deleted, or replaced by another of the same name.
            if (isNotFound(error) || ((isConflict(error) || isForbidden(error)) && (await this.#replaced(entry)))) return;
            entry.dropsEvaluation ||= dropsEvaluation;
            this.#log.warn("Failed to update status for pod", { pod: `${entry.namespace}/${entry.name}`, err: error });
            await new Promise((resolve) => setTimeout(resolve, backoff.next()));
            continue;
          }
          backoff.reset();
        }
        entry.sent = allowed;
        if (entry.wanted === wanted) entry.wanted = undefined;
      }
    } finally {
      entry.writing = undefined;
    }
  }
}
