// The shell of Jobs.
import { deepEqual } from "../../api/equal.ts";
import type * as batchV1 from "../../api/gen/batch/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { labelMatcher } from "../../api/rules/label-matcher.ts";
import { isActive } from "../../api/rules/pods.ts";
import { isNotFound } from "../../api/status.ts";
import { type EventSink, referenceTo } from "../../client/events.ts";
import { jobs, keyOf, pods } from "../../client/resources.ts";
import { type Outcome, WorkQueue } from "../../client/workqueue.ts";
import { type Controller, type ControllerContext, execute, queueOptions } from "../framework/context.ts";
import { byController, controllerOf } from "../framework/owners.ts";
import { PodControl } from "../framework/pod-control.ts";
import { RECHECK_INTERVAL, UnseenWrites } from "../framework/unseen-writes.ts";
import { patch, updateStatus } from "../framework/write.ts";
import type { Backoff } from "./backoff.ts";
import { finishedCondition, type JobPlan, reconcileJob } from "./core.ts";
import { isTracked } from "./tally.ts";
import { TRACKING_FINALIZER } from "./template.ts";

export function jobController(ctx: ControllerContext, workers: number): Controller {
  return new JobController(ctx, workers);
}

const isOurs = ({ spec }: batchV1.Job) => !spec.managedBy || spec.managedBy === "kubernetes.io/job-controller";

/**
 * Milliseconds for which a Job waits for its other pods after one that may decide its outcome, so that pods
 * that end together are judged together. Upstream waits as long after every change of a pod.
 */
const BATCH_PERIOD = 1000;

const mayDecide = (job: batchV1.Job, { status }: coreV1.Pod): boolean =>
  status?.phase === "Failed" || (status?.phase === "Succeeded" && !!job.spec.successPolicy);

class JobController implements Controller {
  readonly #ctx: ControllerContext;
  readonly #events: EventSink;
  readonly #control: PodControl<batchV1.Job>;
  readonly #queue: WorkQueue;
  /** Pods that no Job will count. */
  readonly #orphans: WorkQueue;
  readonly #writes: UnseenWrites;
  readonly #backoffs = new Map<string, Backoff>();
  /** When each Job's batch period ends, in the clock's elapsed time. */
  readonly #batchEnds = new Map<string, number>();

  constructor(ctx: ControllerContext, workers: number) {
    this.#ctx = ctx;
    this.#writes = new UnseenWrites(ctx.clock);
    this.#events = ctx.events("job-controller");
    this.#queue = new WorkQueue("job", (key) => this.#reconcile(key), queueOptions(ctx, workers));
    this.#orphans = new WorkQueue("job_orphan_pod", (key) => this.#free(key), queueOptions(ctx, 1));
    this.#control = new PodControl(ctx, {
      of: jobs,
      events: this.#events,
      matcher: (job) => labelMatcher(job.spec.selector),
      finalizer: TRACKING_FINALIZER,
      adoptsFinished: true,
      wake: (key) => this.#queue.add(key),
    });
    const enqueue = (job: batchV1.Job) => this.#queue.add(keyOf(job));
    this.#control.owners.on({
      add: enqueue,
      update: (before, job) => {
        if (before.metadata.generation !== job.metadata.generation) this.#batchEnds.delete(keyOf(job));
        enqueue(job);
      },
      delete: (job) => {
        this.#forget(keyOf(job));
        enqueue(job);
        for (const pod of this.#control.pods.lister.byIndex(byController.name, byController.of(job))) look(pod);
      },
    });
    const look = (pod: coreV1.Pod) => {
      if (this.#isAbandoned(pod)) this.#orphans.add(keyOf(pod));
    };
    this.#control.pods.on({
      add: look,
      update: (before, pod) => {
        if (before.status?.phase !== pod.status?.phase) this.#startBatch(pod);
        look(pod);
      },
    });
  }

  start(): void {
    this.#queue.start();
    this.#orphans.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#queue.stop(), this.#orphans.stop()]);
  }

  #forget(key: string): void {
    this.#control.forget(key);
    this.#writes.forget(key);
    this.#backoffs.delete(key);
    this.#batchEnds.delete(key);
  }

  /** A period is never extended, so a steady stream of failures does not stall the Job. */
  #startBatch(pod: coreV1.Pod): void {
    const key = this.#control.ownerKey(pod);
    if (key === undefined || this.#batchEnds.has(key) || !isTracked(pod)) return;
    if (mayDecide(this.#control.owners.lister.get(key)!, pod)) this.#batchEnds.set(key, this.#ctx.clock.elapsed() + BATCH_PERIOD);
  }

  /** Held for a Job that will not count it, and so would never let it go. */
  #isAbandoned(pod: coreV1.Pod): boolean {
    if (!isTracked(pod)) return false;
    const ref = controllerOf(pod);
    if (!ref) return true;
    if (ref.kind !== jobs.kind || ref.apiVersion !== "batch/v1") return false;
    const key = this.#control.ownerKey(pod);
    const job = key === undefined ? undefined : this.#control.owners.lister.get(key);
    // A Job that is not here may be too new for our cache; the pods of one that is gone get deleted.
    return job ? isOurs(job) && !!finishedCondition(job) : !!pod.metadata.deletionTimestamp;
  }

  async #free(key: string): Promise<void> {
    const pod = this.#control.pods.lister.get(key);
    if (pod && this.#isAbandoned(pod)) await this.#letGo(pod);
  }

  async #reconcile(key: string): Promise<Outcome> {
    const cached = this.#control.owners.lister.get(key);
    if (!cached) {
      this.#forget(key);
      return;
    }
    const job = this.#writes.latest(key, cached);
    if (!isOurs(job)) return;
    if (finishedCondition(job)) {
      this.#backoffs.delete(key);
      for (const pod of this.#control.pods.lister.byIndex(byController.name, byController.of(job)))
        if (isTracked(pod)) this.#orphans.add(keyOf(pod));
      return;
    }
    const settled = await this.#control.settled(key, job);
    const owned = (await this.#control.claim(job)).map((pod) => this.#writes.latest(key, pod));
    if (!settled) return { requeueAfter: RECHECK_INTERVAL };
    const batchLeft = (this.#batchEnds.get(key) ?? 0) - this.#ctx.clock.elapsed();
    if (batchLeft > 0 && owned.some(isActive)) return { requeueAfter: batchLeft };
    this.#batchEnds.delete(key);
    const backoff = this.#backoffs.get(key);
    const plan = reconcileJob({ job, pods: owned, now: this.#ctx.clock.now(), gates: this.#ctx.gates, ...(backoff ? { backoff } : {}) });
    const withdrawn = new Set(plan.withdraw);
    const letGo = async (pod: coreV1.Pod) => {
      const left = isTracked(pod) ? await this.#letGo(pod) : undefined;
      if (left) this.#writes.wrote(key, left);
    };
    await Promise.all(plan.release.map(letGo));
    const failed = await this.#control.createAndRemove(key, job, plan.create, [...plan.remove, ...plan.withdraw], async (pod) => {
      if (withdrawn.has(pod)) await letGo(pod);
    });
    if (!deepEqual(job.status ?? {}, plan.status)) {
      const written = await execute(this.#ctx.transport, this.#events, updateStatus(jobs, { ...job, status: plan.status }));
      if (written) this.#writes.wrote(key, written);
    }
    this.#backoffs.set(key, plan.backoff);
    this.#tell(job, plan);
    if (failed) throw failed.error;
    return plan.requeueAfter === undefined ? undefined : { requeueAfter: plan.requeueAfter };
  }

  /** Takes our finalizer from the pod as it was seen: one that has ended since is to be counted first. */
  async #letGo(pod: coreV1.Pod): Promise<coreV1.Pod | undefined> {
    const finalizers = (pod.metadata.finalizers ?? []).filter((f) => f !== TRACKING_FINALIZER);
    const { uid, resourceVersion } = pod.metadata;
    const write = patch(pods, pod, "merge", { metadata: { uid, resourceVersion, finalizers } });
    try {
      return (await execute(this.#ctx.transport, this.#events, write)) as coreV1.Pod;
    } catch (error) {
      if (!isNotFound(error)) throw error;
      return undefined;
    }
  }

  #tell(job: batchV1.Job, { suspended, finished, status }: JobPlan): void {
    const say = (type: "Normal" | "Warning", reason: string, message: string) =>
      this.#events.event(referenceTo(job, jobs), type, reason, message);
    if (suspended !== undefined) say("Normal", suspended ? "Suspended" : "Resumed", suspended ? "Job suspended" : "Job resumed");
    if (finished?.type === "Complete" && (status.succeeded ?? 0) > (job.spec.completions ?? Number.POSITIVE_INFINITY))
      say("Warning", "TooManySucceededPods", "Too many succeeded pods running after completion count reached");
    if (finished?.type === "Complete") say("Normal", "Completed", "Job completed");
    else if (finished) say("Warning", finished.reason ?? "", finished.message ?? "");
  }
}
