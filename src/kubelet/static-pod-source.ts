// Runs the pods of --pod-manifest-path and --manifest-url, and those of add-ons.
import { gatesOf } from "../api/features/gates.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { UNREF } from "../platform/time/clock.ts";
import { isRunning } from "../pod/runtime-pod.ts";
import { formatPod } from "../pod/title.ts";
import { fullNameOf } from "./config/pod-set.ts";
import { StaticPods } from "./config/static-pods.ts";
import { UrlPods } from "./config/url-pods.ts";
import type { MirrorPodReconciler } from "./mirrors.ts";
import type { KubeletOptions } from "./options.ts";
import { type PodContext, recorder } from "./pod/context.ts";
import type { PodManager } from "./pod/manager.ts";
import type { KubeletSettings } from "./settings.ts";

/** Milliseconds that static pods wait for the API server, whose failure their logs may explain. */
const MAX_HOLD = 2000;

export interface StaticPodSourceOptions {
  kubelet: KubeletOptions & KubeletSettings;
  context: PodContext;
  manager: PodManager;
  mirrors: MirrorPodReconciler;
}

export class StaticPodSource {
  readonly #options: StaticPodSourceOptions;
  readonly #sources: { start(): Promise<void>; stop(): void }[] = [];
  /** By UID: the pods that `adaptPod` has changed, until the Node is registered. */
  #held: Map<string, coreV1.Pod> | undefined = new Map();
  /** Each source has at most one pod of a name. */
  readonly #byName = new Map<string, coreV1.Pod[]>();
  readonly #waiting = new Set<coreV1.Pod>();
  #holdTimer: { cancel(): void } | undefined;

  constructor(options: StaticPodSourceOptions) {
    const { kubelet, context } = options;
    const { log, clock } = context;
    this.#options = options;
    const common = {
      nodeName: kubelet.nodeName,
      gates: gatesOf(kubelet),
      log,
      clock,
      put: (pod: coreV1.Pod) => this.#put(pod),
      delete: (pod: coreV1.Pod) => this.#delete(pod),
    };
    const { staticPodPath: path, staticPodURL: url, staticPodURLHeader: headers } = kubelet;
    const { fileCheckFrequency, httpCheckFrequency } = kubelet;
    const onDuplicate = (pod: coreV1.Pod): void => {
      const message = `Error validating pod ${formatPod(pod)} from http due to duplicate pod name "${pod.metadata.name}", ignoring`;
      recorder(context, pod)("Warning", "FailedValidation", message);
    };
    if (path)
      this.#sources.push(
        new StaticPods({
          ...common,
          path,
          period: fileCheckFrequency,
          outlastsWrites: true,
          isRunning: (pod) => isRunning(context.pleg.get(pod.metadata.uid!)),
          onOverridden: (pod, { used, ignored }) => {
            const message = `${ignored} is ignored, because ${used} describes the same static pod and is last by name: move one of them out of the directory`;
            recorder(context, pod)("Warning", "DuplicateManifest", message);
          },
        }),
      );
    if (kubelet.addonPodPath)
      this.#sources.push(new StaticPods({ ...common, path: kubelet.addonPodPath }));
    if (url)
      this.#sources.push(
        new UrlPods({ ...common, url, headers, period: httpCheckFrequency, onDuplicate }),
      );
  }

  async start(): Promise<void> {
    await Promise.all(this.#sources.map((source) => source.start()));
    this.#holdTimer = this.#options.context.clock.after(MAX_HOLD, () => this.#release(), UNREF);
  }

  /** Call it once the Node is registered, and its pods are listed. */
  markSynced(): void {
    this.#release();
  }

  stop(): void {
    this.#holdTimer?.cancel();
    for (const source of this.#sources) source.stop();
  }

  /** As upstream, a pod waits while the other source has one of its name. */
  #put(pod: coreV1.Pod): void {
    const { pleg, log } = this.#options.context;
    const name = fullNameOf(pod);
    const others = this.#byName.get(name) ?? [];
    this.#byName.set(name, [...others, pod]);
    // A restart of the kubelet must not stop the one that runs.
    if (others.length === 0 || isRunning(pleg.get(pod.metadata.uid!))) return this.#run(pod);
    this.#waiting.add(pod);
    log.warn("A file and the URL describe one static pod; the first one runs", { pod: name });
  }

  #delete(pod: coreV1.Pod): void {
    const name = fullNameOf(pod);
    const next = this.#byName.get(name)?.find((other) => other !== pod);
    if (next) this.#byName.set(name, [next]);
    else this.#byName.delete(name);
    if (this.#waiting.delete(pod)) return;
    this.#remove(pod);
    if (next) this.#run(next);
  }

  #run(pod: coreV1.Pod): void {
    this.#waiting.delete(pod);
    const adapted = this.#options.kubelet.adaptPod?.(pod) ?? pod;
    // Nothing waits for such a pod, so it leaves the CPU to the node's registration.
    if (adapted !== pod && this.#held) this.#held.set(pod.metadata.uid!, adapted);
    else this.#options.manager.put(adapted);
    this.#options.mirrors.putStatic(pod);
  }

  #remove(pod: coreV1.Pod): void {
    this.#held?.delete(pod.metadata.uid!);
    const { manager, mirrors } = this.#options;
    manager.delete(pod);
    mirrors.deleteStatic(pod, manager.waitForCleanup(pod));
  }

  #release(): void {
    this.#holdTimer?.cancel();
    for (const pod of this.#held?.values() ?? []) this.#options.manager.put(pod);
    this.#held = undefined;
  }
}
