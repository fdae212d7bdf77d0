// Keeps a mirror pod in the API for each static pod.
import type * as coreV1 from "../api/gen/core/v1.ts";
import { isComponentPod } from "../api/rules/pods.ts";
import { MIRROR_ANNOTATION } from "../api/rules/well-known.ts";
import { Backoff, type BackoffOptions } from "../platform/time/backoff.ts";
import type { Clock, Timer } from "../platform/time/clock.ts";
import { CONFIG_HASH_ANNOTATION } from "../pod/labels.ts";
import type { MirrorPods } from "./config/mirror-pods.ts";
import { fullNameOf } from "./config/pod-set.ts";
import type { StatusManager } from "./pod/status-manager.ts";

const retries: BackoffOptions = { initial: 500, max: 30_000, factor: 2, jitter: 0.5 };

export class MirrorPodReconciler {
  readonly #clock: Clock;
  readonly #api: MirrorPods;
  readonly #statuses: StatusManager;
  readonly #nodeName: string;
  readonly #static = new Map<string, coreV1.Pod>();
  readonly #mirrors = new Map<string, coreV1.Pod>();
  readonly #backoffs = new Map<string, Backoff>();
  readonly #timers = new Map<string, Timer>();
  /** By name, the removed static pods that still run. Their mirror pods stay until they stop. */
  readonly #stopping = new Map<string, Promise<void>>();
  /** The UIDs of the mirror pods of removed static pods. A successor with a fixed UID has their hash. */
  readonly #outdated = new Set<string>();
  #synced = false;

  constructor(api: MirrorPods, statuses: StatusManager, nodeName: string, clock: Clock) {
    this.#clock = clock;
    this.#api = api;
    this.#statuses = statuses;
    this.#nodeName = nodeName;
  }

  putStatic(pod: coreV1.Pod): void {
    this.#static.set(fullNameOf(pod), pod);
    this.#reconcile(fullNameOf(pod));
  }

  /** @param stopped resolves when the pod no longer runs */
  deleteStatic(pod: coreV1.Pod, stopped: Promise<void>): void {
    const name = fullNameOf(pod);
    const mirror = this.#mirrors.get(name);
    if (mirror) this.#outdated.add(mirror.metadata.uid!);
    this.#static.delete(name);
    this.#statuses.setMirrorPod(pod, undefined);
    const all = Promise.all([this.#stopping.get(name), stopped]).then(() => {
      if (this.#stopping.get(name) !== all) return;
      this.#stopping.delete(name);
      this.#reconcile(name);
    });
    this.#stopping.set(name, all);
  }

  putMirror(pod: coreV1.Pod): void {
    if (isComponentPod(pod)) return;
    this.#mirrors.set(fullNameOf(pod), pod);
    this.#reconcile(fullNameOf(pod));
  }

  deleteMirror(pod: coreV1.Pod): void {
    this.#mirrors.delete(fullNameOf(pod));
    this.#outdated.delete(pod.metadata.uid!);
    this.#reconcile(fullNameOf(pod));
  }

  /** Called once the API server's mirror pods have been listed. */
  markSynced(): void {
    this.#synced = true;
    for (const name of new Set([...this.#static.keys(), ...this.#mirrors.keys()]))
      this.#reconcile(name);
  }

  #reconcile(name: string): void {
    if (!this.#synced || this.#stopping.has(name)) return;
    const pod = this.#static.get(name);
    const mirror = this.#mirrors.get(name);
    const isCurrent =
      pod &&
      mirror &&
      !this.#outdated.has(mirror.metadata.uid!) &&
      mirror.metadata.annotations?.[MIRROR_ANNOTATION] ===
        pod.metadata.annotations?.[CONFIG_HASH_ANNOTATION];
    if (pod)
      this.#statuses.setMirrorPod(
        pod,
        isCurrent && !mirror.metadata.deletionTimestamp ? mirror : undefined,
      );
    if (mirror && (!isCurrent || mirror.metadata.deletionTimestamp))
      void this.#retryOnFailure(name, this.#api.delete(mirror));
    else if (pod && !mirror) void this.#retryOnFailure(name, this.#api.create(pod, this.#nodeName));
  }

  /**
   * Retries with backoff if the API call failed, because no event would trigger another attempt.
   */
  async #retryOnFailure(name: string, done: Promise<boolean>): Promise<void> {
    if (await done) {
      this.#backoffs.delete(name);
      return;
    }
    if (!this.#synced) return;
    const backoff = this.#backoffs.getOrInsertComputed(name, () => new Backoff(retries));
    this.#timers.get(name)?.cancel();
    this.#timers.set(
      name,
      this.#clock.after(backoff.next(), () => this.#reconcile(name)),
    );
  }

  stop(): void {
    this.#synced = false;
    for (const timer of this.#timers.values()) timer.cancel();
  }
}
