// One scenario in one cluster: takes its steps, and keeps what became of its objects.
import type * as appsV1 from "../../../src/api/gen/apps/v1.ts";
import type * as batchV1 from "../../../src/api/gen/batch/v1.ts";
import type * as coreV1 from "../../../src/api/gen/core/v1.ts";
import type { KubeObject } from "../../../src/api/object.ts";
import { isReady } from "../../../src/api/rules/conditions.ts";
import { isTerminal } from "../../../src/api/rules/pods.ts";
import { timestamp } from "../../../src/api/rules/time.ts";
import { StatusError } from "../../../src/api/status.ts";
import { builtin } from "../../../src/client/resources.ts";
import type { ApiTransport, Target } from "../../../src/client/transport.ts";
import { exited, nextMove, running } from "./kubelet.ts";
import { type Kind, SCOPE, type Step } from "./scenario.ts";
import { Describer, RESYNC } from "./snapshot.ts";

type SingleStep = Exclude<Step, { do: "runKubelets" }>;

const HOUR = 3_600_000;
/** Whether others are recorded depends on timing. */
const comparedEvents: ReadonlySet<string | undefined> = new Set([
  "Suspended",
  "Resumed",
  "Completed",
]);

export class Side {
  /** Counts the changes of the scenario's objects. */
  changes = 0;
  /** Whether a pod that was running, but not ready, has ended. */
  hasUnreadyPodEnded = false;
  readonly #api: ApiTransport;
  readonly #scope: string;
  readonly #nominates: boolean;
  readonly #describer: Describer;
  readonly #objects = new Map<string, KubeObject>();
  readonly #deletedPods: object[] = [];
  /** The nodes, named as in a snapshot, from which a pod with anti-affinity was deleted. */
  readonly nodesFreedOfAntiAffinity = new Set<string>();
  /** The UIDs of the objects that were created since the scenario last did something. */
  readonly #created = new Set<string>();
  /** What happened, and does not show in the objects. */
  readonly #history = new Set<string>();
  readonly #refusals: { code: number }[] = [];
  #snapshot: Record<string, unknown> | undefined;
  #started = 0;
  /** The snapshot as JSON, if the last write of the scenario changed a node. */
  #beforeNodeChange = "";

  /**
   * @param nominates whether the scheduler nominates a node for a pod that waits for its volumes
   */
  constructor(api: ApiTransport, scope: string, nominates: boolean) {
    this.#nominates = nominates;
    this.#api = api;
    this.#scope = scope;
    this.#describer = new Describer(scope);
  }

  observe(object: KubeObject, isDeleted: boolean): void {
    if (object.kind === "Event") return this.#observeEvent(object as coreV1.Event);
    if (object.kind === "Job") this.#observeConditions(object as batchV1.Job);
    this.#touch();
    this.#describer.learn(object);
    if (object.kind === "Pod" && isTerminal(object as coreV1.Pod)) {
      const before = this.#objects.get(object.metadata.uid!) as coreV1.Pod | undefined;
      if (before?.status?.phase === "Running" && !isReady(before)) this.hasUnreadyPodEnded = true;
    }
    if (!this.#objects.has(object.metadata.uid!)) this.#created.add(object.metadata.uid!);
    const isSurplus = object.kind === "Pod" && this.#isSurplus(object as coreV1.Pod);
    if (isSurplus && !isDeleted && object.metadata.deletionTimestamp)
      void this.#remove(object as coreV1.Pod).catch(ignoreGone);
    if (!isDeleted) return void this.#objects.set(object.metadata.uid!, object);
    this.#objects.delete(object.metadata.uid!);
    if (object.kind !== "Pod") return;
    const { metadata, spec, status } = object as coreV1.Pod;
    const reason = status?.conditions?.find(({ type }) => type === "DisruptionTarget")?.reason;
    if (spec.nodeName && spec.affinity?.podAntiAffinity)
      this.nodesFreedOfAntiAffinity.add(spec.nodeName.replace(this.#scope, SCOPE));
    this.#deletedPods.push({
      name: metadata.name,
      image: spec.containers[0]!.image,
      node: isSurplus ? undefined : spec.nodeName,
      reason,
    });
  }

  /**
   * Whether a pod, if it is deleted now, is one that a ReplicaSet had for only a moment. Its
   * deletion races with the scheduler, and only a bound pod waits for its kubelet. So it is removed
   * at once, and its node is not compared.
   */
  #isSurplus({ metadata, status }: coreV1.Pod): boolean {
    const isDisrupted = status?.conditions?.some(({ type }) => type === "DisruptionTarget");
    return (
      this.#created.has(metadata.uid!) &&
      metadata.ownerReferences?.[0]?.kind === "ReplicaSet" &&
      !isDisrupted
    );
  }

  #observeEvent({ reason }: coreV1.Event): void {
    if (!comparedEvents.has(reason)) return;
    this.#history.add(`event ${reason}`);
    this.#touch();
  }

  /** The snapshot has no times, so it would not show one that moves without a transition. */
  #observeConditions({ metadata, status }: batchV1.Job): void {
    for (const before of (this.#objects.get(metadata.uid!) as batchV1.Job | undefined)?.status
      ?.conditions ?? []) {
      const now = status?.conditions?.find(({ type }) => type === before.type);
      if (now?.status === before.status && now.lastTransitionTime !== before.lastTransitionTime)
        this.#history.add(`new time of ${now.type}`);
    }
  }

  /** By kind. It is the same object until something changes. */
  snapshot(): Record<string, unknown> {
    // See the accepted differences.
    const isCompared = ({ kind, metadata }: KubeObject): boolean =>
      kind !== "ControllerRevision" ||
      !this.#objects.get(metadata.ownerReferences?.[0]?.uid ?? "")?.metadata.deletionTimestamp;
    const byKind = (): object =>
      Object.groupBy(this.#objects.values().filter(isCompared), ({ kind }) => kind!);
    this.#snapshot ??= Object.fromEntries(
      Object.entries({
        ...byKind(),
        deletedPods: this.#deletedPods,
        refusals: this.#refusals,
        history: [...this.#history].map((what) => ({ what })),
      }).map(([kind, all]) => [
        kind,
        this.#describer.inOrder(all).map(({ description }) => description),
      ]),
    );
    return this.#snapshot;
  }

  async take(step: SingleStep): Promise<void> {
    this.#created.clear();
    this.#beforeNodeChange =
      step.do === "patch" && step.kind === "v1/Node" ? JSON.stringify(this.snapshot()) : "";
    try {
      await this.#take(JSON.parse(JSON.stringify(step).replaceAll(SCOPE, this.#scope)));
    } catch (error) {
      if (!(error instanceof StatusError) || step.do === "create") throw error;
      this.#refusals.push({ code: error.code });
    }
    this.#touch();
  }

  /** Whether a node has just changed, and some object had this value before. */
  predatesNodeChange(value: unknown): boolean {
    return this.#beforeNodeChange.includes(JSON.stringify(value));
  }

  get recreatesBesideFinishedPod(): boolean {
    const isRecreated = ({ kind, spec }: appsV1.Deployment): boolean =>
      kind === "Deployment" && spec.strategy?.type === "Recreate";
    return (
      this.#pods().some(isTerminal) &&
      this.#objects.values().some((object) => isRecreated(object as appsV1.Deployment))
    );
  }

  /** On a busy machine, a pod of low priority can wait long behind those of other scenarios. */
  get awaitsScheduler(): boolean {
    // Without a nomination, only its PVC shows that a pod has a node and waits for a volume.
    const hasSelectedNode = (claim: string | undefined): boolean =>
      this.#objects
        .values()
        .some(
          ({ metadata }) =>
            metadata.name === claim && metadata.annotations?.["volume.kubernetes.io/selected-node"],
        );
    return this.#pods()
      .filter(
        ({ spec, status }) =>
          !spec.nodeName && !status?.conditions?.length && !status?.nominatedNodeName,
      )
      .some(
        ({ spec }) =>
          this.#nominates ||
          !spec.volumes?.some((volume) => hasSelectedNode(volume.persistentVolumeClaim?.claimName)),
      );
  }

  /** Whether an ordered StatefulSet waits for one of its pods. */
  get hasWaitingStatefulSet(): boolean {
    const isOrdered = (object: KubeObject) =>
      (object as Partial<appsV1.StatefulSet>).spec?.podManagementPolicy === "OrderedReady";
    return (
      this.#objects.values().some(isOrdered) &&
      this.#pods().some((pod) => !isReady(pod) || pod.metadata.deletionTimestamp)
    );
  }

  /** Has the controllers look at the objects of a kind again, by a change that is not compared. */
  async resync(kind: Kind): Promise<void> {
    const patch = { metadata: { annotations: { [RESYNC]: String(this.changes) } } };
    const { name: _, ...collection } = this.#target(kind, "");
    for (const { metadata } of (await this.#api.list<KubeObject>(collection)).items)
      await this.#api.patch(this.#target(kind, metadata.name!), "merge", patch).catch(ignoreGone);
  }

  /** Makes one move for each pod. Returns whether there was any. */
  async runKubelets(): Promise<boolean> {
    this.#created.clear();
    this.#beforeNodeChange = "";
    const moves = this.#pods().map((pod) => ({ pod, move: nextMove(pod, ++this.#started) }));
    // At once, so that controllers rarely act on a part of them.
    await Promise.all(
      moves
        .map(async ({ pod, move }) => {
          if (move?.status) await this.#setStatus(pod, move.status);
          if (move?.removes) await this.#remove(pod);
        })
        .map((done) => done.catch(ignoreGone)),
    );
    return moves.some(({ move }) => move);
  }

  async #take(step: SingleStep): Promise<unknown> {
    const api = this.#api;
    switch (step.do) {
      case "create": {
        const { name, ...collection } = this.#target(step.kind, step.name);
        const { metadata } = step.body as Partial<KubeObject>;
        return api.create(collection, { ...step.body, metadata: { ...metadata, name } });
      }
      case "patch":
        return api.patch(
          { ...this.#target(step.kind, step.name), subresource: step.subresource },
          "merge",
          step.patch,
        );
      case "delete":
        return api.delete(this.#target(step.kind, step.name), {
          propagationPolicy: step.propagation,
        });
      case "deletePendingPods":
        return Promise.all(
          this.#pods().map((pod) => pod.spec.nodeName || api.delete(this.#podTarget(pod))),
        );
    }
    const candidates = this.#pods().filter(
      (pod) => pod.spec.nodeName && !isTerminal(pod) && !pod.metadata.deletionTimestamp,
    );
    const pod = candidates[step.nth % candidates.length];
    if (!pod) return undefined;
    const target = this.#podTarget(pod);
    switch (step.do) {
      case "deletePod":
        return api.delete(target);
      case "evictPod":
        return api.create(
          { ...target, subresource: "eviction" },
          { apiVersion: "policy/v1", kind: "Eviction", metadata: { name: target.name } },
        );
      case "failPod":
        return this.#setStatus(pod, exited(pod, 1));
      case "unreadyPod":
        return pod.status?.phase === "Running" && this.#setStatus(pod, running(pod, false));
      case "targetPod":
      case "targetPodLongAgo": {
        const lastTransitionTime = timestamp(Date.now() + (step.do === "targetPod" ? HOUR : -HOUR));
        return this.#setStatus(pod, {
          conditions: [{ type: "DisruptionTarget", status: "True", lastTransitionTime }],
        });
      }
      case "relabelPod":
        return api.patch(target, "merge", { metadata: { labels: { app: null } } });
    }
  }

  #touch(): void {
    this.changes++;
    this.#snapshot = undefined;
  }

  #pods(): coreV1.Pod[] {
    const pods = [...this.#objects.values()].filter(
      (object): object is coreV1.Pod => object.kind === "Pod",
    );
    return this.#describer.inOrder(pods).map(({ object }) => object);
  }

  #setStatus(pod: coreV1.Pod, status: object): Promise<unknown> {
    return this.#api.patch({ ...this.#podTarget(pod), subresource: "status" }, "strategic", {
      metadata: { uid: pod.metadata.uid },
      status,
    });
  }

  #remove(pod: coreV1.Pod): Promise<unknown> {
    return this.#api.delete(this.#podTarget(pod), {
      gracePeriodSeconds: 0,
      preconditions: { uid: pod.metadata.uid },
    });
  }

  #podTarget(pod: coreV1.Pod): Target & { name: string } {
    return this.#target("v1/Pod", pod.metadata.name!);
  }

  #target(kind: Kind, name: string): Target & { name: string } {
    const { group, version, resource } = builtin(kind);
    return {
      group,
      version,
      resource,
      name,
      namespace: name.startsWith(this.#scope) ? undefined : this.#scope,
    };
  }
}

/**
 * A pod that has exited can be removed, and replaced under its name, before the kubelet's next
 * request.
 */
function ignoreGone(error: unknown): void {
  if (!(error instanceof StatusError && [404, 409, 422].includes(error.code))) throw error;
}
