// The CronJob controller: watches CronJobs and Jobs, and executes the plans of core.ts.

import { deepEqual } from "../../api/equal.ts";
import type * as batchV1 from "../../api/gen/batch/v1.ts";
import { isAlreadyExists, isNamespaceTerminating, isNotFound } from "../../api/status.ts";
import { type EventSink, referenceTo } from "../../client/events.ts";
import type { Informer } from "../../client/informer.ts";
import { type Collection, cronJobs, jobs, keyOf } from "../../client/resources.ts";
import { type Outcome, WorkQueue } from "../../client/workqueue.ts";
import { errorMessage } from "../../platform/errors.ts";
import type { Timer } from "../../platform/time/clock.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  executeAll,
  queueOptions,
} from "../framework/context.ts";
import { byController, controllerOf, isControlledBy } from "../framework/controller-ref-manager.ts";
import { Expectations, RECHECK_INTERVAL } from "../framework/expectations.ts";
import { Failures } from "../framework/failures.ts";
import { create, remove, updateStatus } from "../framework/write.ts";
import { finishedCondition } from "../job/core.ts";
import {
  type CronPlan,
  delayAfterUpdate,
  inActiveList,
  reconcileCronJob,
  withActiveJob,
  withoutActiveJob,
} from "./core.ts";

/** Milliseconds between checks for a jump of the wall clock. */
const CLOCK_PERIOD = 30_000;
/** A larger drift within one period means that the clock was set or the machine was suspended. */
const CLOCK_TOLERANCE = 2_000;

export function cronJobController(ctx: ControllerContext, workers: number): Controller {
  return new CronJobController(ctx, workers);
}

class CronJobController implements Controller {
  readonly #ctx: ControllerContext;
  readonly #events: EventSink;
  readonly #crons: Informer<batchV1.CronJob>;
  readonly #jobs: Informer<batchV1.Job>;
  readonly #queue: WorkQueue;
  readonly #expectations: Expectations;
  #timer: Timer | undefined;

  constructor(ctx: ControllerContext, workers: number) {
    this.#ctx = ctx;
    this.#expectations = new Expectations(ctx.clock);
    this.#events = ctx.events("cronjob-controller");
    this.#crons = ctx.informers.for(cronJobs);
    this.#jobs = ctx.informers.for(jobs).addIndex(byController.name, byController.values);
    this.#queue = new WorkQueue(
      "cronjob",
      (key) => this.#reconcile(key),
      queueOptions(ctx, workers),
    );
    const enqueue = (c: batchV1.CronJob) => this.#queue.add(keyOf(c));
    this.#crons.on({
      add: enqueue,
      update: (before, after) =>
        this.#queue.addAfter(keyOf(after), delayAfterUpdate(before, after, ctx.clock.now())),
      delete: (c) => this.#expectations.forget(keyOf(c)),
    });
    const enqueueOwner = (job: batchV1.Job) => {
      const ref = controllerOf(job);
      if (ref?.kind === cronJobs.kind) this.#queue.add(`${job.metadata.namespace}/${ref.name}`);
    };
    this.#jobs.on({
      add: enqueueOwner,
      update: (_, job) => enqueueOwner(job),
      delete: enqueueOwner,
    });
  }

  start(): void {
    this.#queue.start();
    this.#watchClock();
  }

  stop(): Promise<void> {
    this.#timer?.cancel();
    return this.#queue.stop();
  }

  #watchClock(): void {
    const { clock } = this.#ctx;
    const due = clock.now() + CLOCK_PERIOD;
    this.#timer = clock.after(
      CLOCK_PERIOD,
      () => {
        if (Math.abs(clock.now() - due) > CLOCK_TOLERANCE)
          for (const c of this.#crons.lister.list()) this.#queue.add(keyOf(c));
        this.#watchClock();
      },
      { isIdle: () => true },
    );
  }

  async #reconcile(key: string): Promise<Outcome> {
    const cached = this.#crons.lister.get(key);
    if (!cached) return;
    const { cron, owned } = await this.#getCronJobAndJobs(
      key,
      this.#expectations.latest(key, cached),
    );
    const plan = reconcileCronJob(cron, owned, this.#ctx.clock.now());
    await executeAll(this.#ctx.transport, this.#events, plan.writes);
    const failures = new Failures();
    for (const job of plan.overHistoryLimit) await this.#deleteJob(cron, job, failures);
    const status = await this.#startNextJob(cron, plan, failures);
    if (!deepEqual(status, cron.status ?? {})) {
      const written = await execute(
        this.#ctx.transport,
        this.#events,
        updateStatus(cronJobs, { ...cron, status }),
      );
      if (written) this.#expectations.expectWrite(key, written);
    }
    // The retry delay must not postpone the next run.
    if (failures.hasAny && plan.requeueAfter) this.#queue.addAfter(key, plan.requeueAfter);
    failures.throwFirst();
    return plan.requeueAfter === undefined ? undefined : { requeueAfter: plan.requeueAfter };
  }

  /** Returns the status with what was done. */
  async #startNextJob(
    cron: batchV1.CronJob,
    plan: CronPlan,
    failures: Failures,
  ): Promise<batchV1.CronJobStatus> {
    let { status } = plan;
    if (!plan.nextJob) return status;
    const { job, scheduledTime, replaces } = plan.nextJob;
    for (const running of replaces) {
      if (!(await this.#deleteJob(cron, running, failures))) return status;
      status = withoutActiveJob(status, running);
    }
    const created = await failures.attempt(() => this.#createJob(cron, job));
    if (!created) return status;
    const skew = Date.parse(created.metadata.creationTimestamp!) - scheduledTime;
    // A cluster's clock can be ahead of the timestamps of its API server.
    this.#ctx.controllerMetrics?.cronJobSkew.observe(Math.max(0, skew) / 1000);
    return withActiveJob(status, created, scheduledTime);
  }

  /** Returns whether it succeeded. */
  async #deleteJob(cron: batchV1.CronJob, job: batchV1.Job, failures: Failures): Promise<boolean> {
    const owner = referenceTo(cron, cronJobs);
    try {
      const write = remove(jobs, job, { propagationPolicy: "Background" });
      await execute(this.#ctx.transport, this.#events, write);
      this.#events.event(owner, "Normal", "SuccessfulDelete", `Deleted job ${job.metadata.name}`);
      return true;
    } catch (error) {
      this.#events.event(owner, "Warning", "FailedDelete", `Deleted job: ${errorMessage(error)}`);
      failures.add(error);
      return false;
    }
  }

  /**
   * Returns the CronJob and its Jobs. Either cache may be stale, so this reads from the API server
   * if they disagree.
   */
  async #getCronJobAndJobs(
    key: string,
    cron: batchV1.CronJob,
  ): Promise<{ cron: batchV1.CronJob; owned: batchV1.Job[] }> {
    const owned = [...this.#jobs.lister.byIndex(byController.name, byController.ownerKey(cron))];
    for (const a of cron.status?.active ?? []) {
      if (owned.some((j) => j.metadata.uid === a.uid)) continue;
      const job = await this.#get(jobs, a.namespace, a.name);
      if (job?.metadata.uid === a.uid) owned.push(job!);
    }
    if (owned.every((j) => finishedCondition(j) || inActiveList(cron, j))) return { cron, owned };
    const fresh = await this.#get(cronJobs, cron.metadata.namespace, cron.metadata.name);
    if (fresh?.metadata.uid !== cron.metadata.uid) return { cron, owned };
    this.#expectations.expectWrite(key, fresh!);
    return { cron: fresh!, owned };
  }

  async #get<T>(
    of: Collection<T>,
    namespace: string | undefined,
    name = "",
  ): Promise<T | undefined> {
    try {
      return await this.#ctx.transport.get<T>({
        group: of.group,
        version: of.version,
        resource: of.resource,
        namespace,
        name,
      });
    } catch (error) {
      if (!isNotFound(error)) throw error;
      return undefined;
    }
  }

  /**
   * Creates the Job and returns it, even if an interrupted sync already created it. Returns
   * undefined if the existing Job has another owner or is already in `status.active`.
   */
  async #createJob(cron: batchV1.CronJob, job: batchV1.Job): Promise<batchV1.Job | undefined> {
    const recordEvent = (type: "Normal" | "Warning", reason: string, message: string) =>
      this.#events.event(referenceTo(cron, cronJobs), type, reason, message);
    try {
      const created = (await execute(
        this.#ctx.transport,
        this.#events,
        create(jobs, job),
      )) as batchV1.Job;
      recordEvent("Normal", "SuccessfulCreate", `Created job ${created.metadata.name}`);
      return created;
    } catch (error) {
      if (isNamespaceTerminating(error)) throw error;
      if (!isAlreadyExists(error)) {
        recordEvent("Warning", "FailedCreate", `Error creating job: ${errorMessage(error)}`);
        throw error;
      }
      const found = await this.#get(jobs, job.metadata.namespace, job.metadata.name);
      if (found && isControlledBy(found, cron))
        return inActiveList(cron, found) ? undefined : found;
      // The name may become free while the run is still due.
      this.#queue.addAfter(keyOf(cron), RECHECK_INTERVAL);
      return undefined;
    }
  }
}
