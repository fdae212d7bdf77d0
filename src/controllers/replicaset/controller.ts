// The controller of ReplicaSets and ReplicationControllers: watches them and their pods, and
// executes what core.ts decides.
import type * as appsV1 from "../../api/gen/apps/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { type LabelMatcher, labelMatcher, matchesLabels } from "../../api/rules/label-matcher.ts";
import type { EventSink } from "../../client/events.ts";
import {
  type Collection,
  keyOf,
  replicaSets,
  replicationControllers,
} from "../../client/resources.ts";
import { type Outcome, WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { byController, controllerOf } from "../framework/controller-ref-manager.ts";
import { RECHECK_INTERVAL } from "../framework/expectations.ts";
import { PodControl, type PodControlFailure } from "../framework/pod-control.ts";
import { podFromTemplate } from "../framework/pods.ts";
import { Replacements } from "../framework/replacements.ts";
import { SyncThrottle } from "../framework/sync-throttle.ts";
import { updateStatus } from "../framework/write.ts";
import {
  calculateStatus,
  manageReplicas,
  nextAvailabilityCheck,
  type ReplicaSpec,
  type ReplicaStatus,
} from "./core.ts";

/** Adapts ReplicaSet or ReplicationController to the shared controller. */
interface KindAdapter<T extends KubeObject> {
  component: string;
  collection: Collection<T>;
  spec(owner: T): Omit<ReplicaSpec, "reportsTerminating">;
  /** Whether the status has `terminatingReplicas`. */
  hasTerminating: boolean;
  matcher(owner: T): LabelMatcher;
  template(owner: T): coreV1.PodTemplateSpec | undefined;
  status(owner: T): ReplicaStatus | undefined;
}

const replicaSetAdapter: KindAdapter<appsV1.ReplicaSet> = {
  component: "replicaset-controller",
  collection: replicaSets,
  hasTerminating: true,
  spec: (rs) => ({
    replicas: rs.spec.replicas ?? 1,
    minReadySeconds: rs.spec.minReadySeconds ?? 0,
    templateLabels: rs.spec.template?.metadata?.labels ?? {},
    deleting: !!rs.metadata.deletionTimestamp,
  }),
  matcher: (rs) => labelMatcher(rs.spec.selector),
  template: (rs) => rs.spec.template,
  status: (rs) => rs.status,
};

const replicationControllerAdapter: KindAdapter<coreV1.ReplicationController> = {
  component: "replication-controller",
  collection: replicationControllers,
  hasTerminating: false,
  spec: (rc) => ({
    replicas: rc.spec?.replicas ?? 1,
    minReadySeconds: rc.spec?.minReadySeconds ?? 0,
    templateLabels: rc.spec?.template?.metadata?.labels ?? {},
    deleting: !!rc.metadata.deletionTimestamp,
  }),
  matcher: (rc) => (labels) => matchesLabels(rc.spec?.selector, labels),
  template: (rc) => rc.spec?.template,
  status: (rc) => rc.status as ReplicaStatus | undefined,
};

export const replicaSetController = (ctx: ControllerContext, workers: number): Controller =>
  new ReplicaController(ctx, replicaSetAdapter, workers);
export const replicationController = (ctx: ControllerContext, workers: number): Controller =>
  new ReplicaController(ctx, replicationControllerAdapter, workers);

class ReplicaController<T extends KubeObject> implements Controller {
  readonly #ctx: ControllerContext;
  readonly #adapter: KindAdapter<T>;
  readonly #events: EventSink;
  readonly #control: PodControl<T>;
  readonly #replacements: Replacements<T>;
  readonly #queue: WorkQueue;
  readonly #throttle: SyncThrottle;

  constructor(ctx: ControllerContext, adapter: KindAdapter<T>, workers: number) {
    this.#ctx = ctx;
    this.#adapter = adapter;
    this.#events = ctx.events(adapter.component);
    this.#throttle = new SyncThrottle(ctx.clock);
    this.#queue = new WorkQueue(
      adapter.collection.resource.slice(0, -1),
      (key) => this.#reconcile(key),
      queueOptions(ctx, workers),
    );
    this.#control = new PodControl(ctx, {
      ownerCollection: adapter.collection,
      events: this.#events,
      matcher: adapter.matcher,
      enqueue: (key) => this.#queue.add(key),
    });
    this.#replacements = new Replacements(ctx, this.#control, this.#queue);
    const enqueue = (o: T) => this.#queue.add(keyOf(o));
    this.#control.owners.on({ add: enqueue, update: (_, o) => enqueue(o), delete: enqueue });
  }

  start(): void {
    this.#queue.start();
  }

  async stop(): Promise<void> {
    await this.#queue.stop();
    this.#control.refusals.stop();
  }

  async #reconcile(key: string): Promise<Outcome> {
    const owner = this.#control.owners.lister.get(key);
    if (!owner) {
      this.#control.forget(key);
      this.#throttle.forget(key);
      return;
    }
    const wait = this.#throttle.remainingDelay(key);
    if (wait !== undefined) return { requeueAfter: wait };
    const reportsTerminating =
      this.#adapter.hasTerminating &&
      this.#ctx.gates.enabled("DeploymentReplicaSetTerminatingReplicas");
    const spec = { ...this.#adapter.spec(owner), reportsTerminating };
    const satisfied = await this.#control.satisfiedExpectations(key, owner);
    const owned = await this.#throttle.run(key, () => this.#control.claimPods(owner));
    // A status computed from a stale cache would mislead the Deployment controller.
    if (!satisfied) return { requeueAfter: RECHECK_INTERVAL };
    const failed = await this.#manageReplicas(key, owner, spec, owned);
    const now = this.#ctx.clock.now();
    const status = calculateStatus(
      spec,
      owner.metadata.generation,
      this.#adapter.status(owner),
      owned,
      failed,
      now,
    );
    if (status)
      await execute(
        this.#ctx.transport,
        this.#events,
        updateStatus(this.#adapter.collection, { ...owner, status }),
      );
    const requeueAfter = nextAvailabilityCheck(spec, owned, now);
    if (requeueAfter !== undefined) this.#queue.addAfter(key, requeueAfter);
    if (failed) throw failed.error;
  }

  async #manageReplicas(
    key: string,
    owner: T,
    spec: ReplicaSpec,
    owned: coreV1.Pod[],
  ): Promise<PodControlFailure | undefined> {
    const action = manageReplicas(
      spec,
      owned,
      () => this.#getIndirectlyRelatedPods(owner, owned),
      this.#ctx.clock.now(),
    );
    if (!action) return undefined;
    if ("remove" in action) return this.#control.remove(key, owner, action.remove);
    const template = this.#adapter.template(owner);
    if (!template || !this.#replacements.mayCreate(owner, spec.replicas)) return undefined;
    const pod = podFromTemplate(this.#adapter.collection, owner, template);
    const missing = Array<coreV1.Pod>(action.create).fill(pod);
    return this.#control.create(key, owner, missing);
  }

  /**
   * Returns the pods of `owner` and of its siblings under the same controller, such as all
   * ReplicaSets of one Deployment.
   */
  #getIndirectlyRelatedPods(owner: T, owned: coreV1.Pod[]): coreV1.Pod[] {
    if (!controllerOf(owner)) return owned;
    return this.#control.owners.lister
      .byIndex(byController.name, byController.values(owner)[0]!)
      .flatMap((o) =>
        this.#control.pods.lister.byIndex(byController.name, byController.ownerKey(o)),
      );
  }
}
