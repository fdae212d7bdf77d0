// The kubelet of all simulated nodes: it syncs their pods, and writes the statuses and events.
import { deepEqual } from "../../api/equal.ts";
import type { FeatureGates } from "../../api/features/gates.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { condition, isReady } from "../../api/rules/conditions.ts";
import { containerFieldPath, isTerminal } from "../../api/rules/pods.ts";
import { isNotFound } from "../../api/status.ts";
import { type EventSink, referenceTo } from "../../client/events.ts";
import type { Informer, InformerFactory } from "../../client/informer.ts";
import {
  configMaps,
  keyOf,
  persistentVolumeClaims,
  persistentVolumes,
  pods,
  secrets,
} from "../../client/resources.ts";
import { ExponentialLimiter, type Outcome, WorkQueue } from "../../client/workqueue.ts";
import type { Logger } from "../../platform/log.ts";
import type { Clock } from "../../platform/time/clock.ts";
import { preserveTerminatedStates, statusPatch } from "../../pod/status-patch.ts";
import { withReportedResources } from "./admission.ts";
import { isStrict } from "./behavior.ts";
import { ExclusiveClaims } from "./exclusive-claims.ts";
import {
  firstStartError,
  type ReferencedObjects,
  type StartErrors,
  startErrorsOf,
} from "./references.ts";
import { syncPod } from "./sync.ts";

export interface KubeletOptions {
  informers: InformerFactory;
  /** The pod's node, if that is simulated and not stopped. */
  nodeOf(pod: core.Pod): core.Node | undefined;
  podsOn(node: string): core.Pod[];
  nodeIp(node: string): string;
  allocateIP(): string;
  gates: FeatureGates;
  clusterDomain: string;
  podStartDelay?: number | undefined;
  maxFailedPods?: number | undefined;
  workers: number;
  recorder: EventSink;
  clock: Clock;
  log: Logger;
}

/** The longest timer delay, in milliseconds. A pod's deadline can exceed what a timer supports. */
const MAX_WAIT = 86_400_000;

/** Identifies the pods that one owner creates from one template. */
const revisionOf = ({ metadata: { ownerReferences, uid, labels } }: core.Pod): string =>
  `${ownerReferences?.[0]?.uid ?? uid}/${labels?.["controller-revision-hash"] ?? ""}`;

/** The keys of pods that wait for a change in a namespace or on a node. */
class WaitingPods {
  readonly #keys = new Map<string, Set<string>>();

  add(scope: string, key: string): void {
    this.#keys.getOrInsertComputed(scope, () => new Set()).add(key);
  }

  delete(scope: string, key: string): void {
    if (this.#keys.get(scope)?.delete(key) && this.#keys.get(scope)!.size === 0)
      this.#keys.delete(scope);
  }

  has(scope: string, key: string): boolean {
    return this.#keys.get(scope)?.has(key) ?? false;
  }

  keysFor(scope = ""): Iterable<string> {
    return this.#keys.get(scope) ?? [];
  }
}

export class SimulatedKubelet {
  readonly #options: KubeletOptions;
  readonly #pods: Informer<core.Pod>;
  readonly #queue: WorkQueue;
  readonly #removeHandlers: (() => void)[] = [];
  /**
   * Pods that cannot start, for example because a ConfigMap, Secret or PVC is missing. Grouped by
   * namespace.
   */
  readonly #blocked = new WaitingPods();
  /** By node, the pods whose resize does not fit yet. */
  readonly #deferred = new WaitingPods();
  readonly #exclusiveClaims: ExclusiveClaims;
  /** Resolves when the objects that pods refer to are cached. Only strict nodes need them. */
  #referencesSynced: Promise<unknown> | undefined;
  /** With `maxFailedPods`, the number of pods that failed, by `revisionOf`. */
  readonly #failedPods = new Map<string, number>();
  readonly #stopped = Promise.withResolvers<void>();

  constructor(options: KubeletOptions) {
    this.#options = options;
    const { informers, workers, clock, log } = options;
    this.#pods = informers.for(pods);
    this.#exclusiveClaims = new ExclusiveClaims((node) => options.podsOn(node));
    this.#queue = new WorkQueue("simulated pods", (key) => this.#sync(key), {
      workers,
      clock,
      log,
      limiter: new ExponentialLimiter(5, 10_000),
    });
  }

  start(): void {
    const retryResizes = (pod: core.Pod) => this.#retry(this.#deferred.keysFor(pod.spec.nodeName));
    const releaseClaims = (pod: core.Pod) => {
      if (this.#exclusiveClaims.release(pod))
        this.#retry(this.#blocked.keysFor(pod.metadata.namespace));
    };
    const { remove: removeHandlers } = this.#pods.onInSlices({
      add: (pod) => this.enqueue(pod),
      update: (before, pod) => {
        if (this.#needsSync(before, pod)) this.enqueue(pod);
        if (isTerminal(pod) || pod.metadata.uid !== before.metadata.uid) releaseClaims(before);
        retryResizes(pod);
      },
      delete: (pod) => {
        this.#blocked.delete(pod.metadata.namespace!, keyOf(pod));
        this.#deferred.delete(pod.spec.nodeName ?? "", keyOf(pod));
        releaseClaims(pod);
        retryResizes(pod);
      },
    });
    this.#removeHandlers.push(removeHandlers);
    this.#queue.start();
  }

  async stop(): Promise<void> {
    this.#stopped.resolve();
    for (const remove of this.#removeHandlers) remove();
    await this.#queue.stop();
  }

  enqueue(pod: core.Pod): void {
    if (this.#options.nodeOf(pod)) this.#queue.add(keyOf(pod));
  }

  #retry(keys: Iterable<string>): void {
    for (const key of keys) this.#queue.add(key);
  }

  /**
   * On a non-strict node, most status-only updates trigger no sync, so that a pod status written by
   * a test is not overwritten.
   */
  #needsSync(before: core.Pod, pod: core.Pod): boolean {
    const node = this.#options.nodeOf(pod);
    if (!node) return false;
    const [old, { uid, generation, deletionTimestamp, annotations }] = [
      before.metadata,
      pod.metadata,
    ];
    if (
      uid !== old.uid ||
      generation !== old.generation ||
      deletionTimestamp ||
      !deepEqual(annotations, old.annotations)
    )
      return true;
    if (pod.status?.phase === "Pending" || pod.spec.readinessGates?.length || isStrict(node))
      return true;
    // The node lifecycle controller may mark pods as not ready even after their node has become
    // Ready again.
    const hasNodeRecovered = () =>
      isReady(node) &&
      (condition(node, "Ready")?.lastTransitionTime ?? "") > (pod.status?.startTime ?? "");
    return !isReady(pod) && isReady(before) && hasNodeRecovered();
  }

  async #sync(key: string): Promise<Outcome> {
    const pod = this.#pods.lister.get(key);
    const node = pod && this.#options.nodeOf(pod);
    if (!pod || !node) return;
    const startDelay = this.#startDelay(pod);
    if (startDelay > 0) return { requeueAfter: Math.min(startDelay, MAX_WAIT) };
    const api = this.#options.informers.transport;
    const { name, namespace, uid, deletionTimestamp, deletionGracePeriodSeconds, finalizers } =
      pod.metadata;
    try {
      // Skip the final status of a pod that is about to be removed, to save a write.
      const needsStatus = !deletionTimestamp || finalizers?.length || isStrict(node);
      const nextSyncDelay =
        needsStatus && !isTerminal(pod)
          ? await this.#syncStatus(pod, node)
          : Number.POSITIVE_INFINITY;
      if (deletionTimestamp && !(deletionGracePeriodSeconds === 0 && finalizers?.length))
        await api.delete(
          { ...pods, namespace, name: name! },
          { gracePeriodSeconds: 0, preconditions: { uid } },
        );
      if (Number.isFinite(nextSyncDelay))
        return { requeueAfter: Math.min(nextSyncDelay, MAX_WAIT) };
    } catch (error) {
      if (!isNotFound(error)) throw error;
    }
  }

  /** The milliseconds for which the node still ignores a new pod. */
  #startDelay(pod: core.Pod): number {
    const { podStartDelay, maxFailedPods, clock } = this.#options;
    const { creationTimestamp = "", deletionTimestamp } = pod.metadata;
    if (pod.status?.startTime || deletionTimestamp) return 0;
    if (maxFailedPods && (this.#failedPods.get(revisionOf(pod)) ?? 0) >= maxFailedPods)
      return Number.POSITIVE_INFINITY;
    return podStartDelay ? Date.parse(creationTimestamp) + podStartDelay - clock.now() : 0;
  }

  /** Writes the pod's status, and returns the milliseconds until its next change. */
  async #syncStatus(pod: core.Pod, node: core.Node): Promise<number> {
    const { informers, podsOn, nodeIp, allocateIP, gates, recorder, clock } = this.#options;
    const { name, namespace, uid, resourceVersion } = pod.metadata;
    const nodeName = node.metadata.name!;
    const startErrors = isStrict(node) ? await this.#startErrors(pod, node) : undefined;
    const otherActivePods = () =>
      podsOn(nodeName)
        .filter(
          (other) => other.metadata.uid !== uid && other.status?.startTime && !isTerminal(other),
        )
        .map((other) => withReportedResources(other, gates));
    const { status, events, nextSyncDelay } = syncPod(pod, {
      node,
      hostIP: nodeIp(nodeName),
      gates,
      now: clock.now(),
      startErrors,
      otherActivePods,
      allocateIP,
    });
    this.#deferred[
      condition({ status }, "PodResizePending")?.reason === "Deferred" ? "add" : "delete"
    ](nodeName, keyOf(pod));
    const patch = statusPatch(
      pod.status ?? {},
      preserveTerminatedStates(pod.spec, pod.status ?? {}, status),
    );
    // The simulated runtime's state is stored in the status, so the resourceVersion precondition
    // rejects patches based on a stale pod.
    const body = { metadata: { resourceVersion }, status: patch };
    const written =
      patch &&
      (await informers.transport.patch<core.Pod>(
        { ...pods, namespace, name: name!, subresource: "status" },
        "strategic",
        body,
      ));
    const hasFailed = written?.status?.phase === "Failed" && !pod.metadata.deletionTimestamp;
    if (hasFailed && this.#options.maxFailedPods)
      this.#failedPods.set(revisionOf(pod), (this.#failedPods.get(revisionOf(pod)) ?? 0) + 1);
    for (const { type, reason, message, container } of events)
      recorder.event(
        referenceTo(pod, pods, container && containerFieldPath(pod, container)),
        type,
        reason,
        message,
      );
    return written && nextSyncDelay === 0 ? this.#syncStatus(written, node) : nextSyncDelay;
  }

  /** Returns the errors that hold the pod back on a strict node. */
  async #startErrors(pod: core.Pod, node: core.Node): Promise<StartErrors> {
    const { informers } = this.#options;
    const [configMapInformer, secretInformer, claimInformer] = [
      informers.for(configMaps),
      informers.for(secrets),
      informers.for(persistentVolumeClaims),
    ];
    const volumeInformer = informers.for(persistentVolumes);
    this.#referencesSynced ??= Promise.race([
      this.#stopped.promise,
      Promise.all(
        [configMapInformer, secretInformer, claimInformer, volumeInformer].map((each) =>
          this.#retryBlockedPodsOnChange(each),
        ),
      ),
    ]);
    await this.#referencesSynced;
    const namespace = pod.metadata.namespace!;
    // Register the pod before the lookups, so that an object that arrives meanwhile is not missed.
    this.#blocked.add(namespace, keyOf(pod));
    const objects: ReferencedObjects = {
      configmap: (name) => configMapInformer.lister.get(`${namespace}/${name}`),
      secret: (name) => secretInformer.lister.get(`${namespace}/${name}`),
      claim: (name) => claimInformer.lister.get(`${namespace}/${name}`),
      volume: (name) => volumeInformer.lister.get(name),
      reserve: (claim) => this.#exclusiveClaims.reserve(pod, claim),
    };
    const startErrors = await startErrorsOf(pod, objects, node, this.#options.clusterDomain);
    if (firstStartError(startErrors) === undefined) this.#blocked.delete(namespace, keyOf(pod));
    return startErrors;
  }

  /**
   * Retries blocked pods when an object in their namespace changes. Resolves when the informer has
   * synced.
   */
  #retryBlockedPodsOnChange(informer: Pick<Informer<KubeObject>, "on" | "synced">): Promise<void> {
    const retry = ({ metadata }: KubeObject) =>
      this.#retry(this.#blocked.keysFor(metadata.namespace));
    this.#removeHandlers.push(informer.on({ add: retry, update: retry }));
    return informer.synced;
  }
}
