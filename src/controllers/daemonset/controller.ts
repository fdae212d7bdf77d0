// The DaemonSet controller: watches DaemonSets, pods and nodes, and executes the plans of core.ts.

import { deepEqual } from "../../api/equal.ts";
import type * as appsV1 from "../../api/gen/apps/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { labelMatcher } from "../../api/rules/label-matcher.ts";
import { type EventSink, referenceTo } from "../../client/events.ts";
import type { Informer } from "../../client/informer.ts";
import { daemonSets, keyOf, nodes } from "../../client/resources.ts";
import { type Outcome, WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  executeEach,
  queueOptions,
} from "../framework/context.ts";
import { RECHECK_INTERVAL } from "../framework/expectations.ts";
import { Failures } from "../framework/failures.ts";
import { hashOf, REVISION_LABEL, syncHistory, truncateHistory } from "../framework/history.ts";
import { PodControl } from "../framework/pod-control.ts";
import { timeUntilAvailable } from "../framework/pods.ts";
import { Replacements } from "../framework/replacements.ts";
import { Revisions } from "../framework/revisions.ts";
import { updateStatus } from "../framework/write.ts";
import { reconcileDaemonSet } from "./core.ts";
import { FailedPodsBackoff } from "./failed-pods.ts";
import { nodeShouldRunDaemonPod } from "./placement.ts";

/** How many pods one sync creates, and how many it deletes. Their watch events trigger the next. */
const BURST_REPLICAS = 250;

export function daemonSetController(ctx: ControllerContext, workers: number): Controller {
  return new DaemonSetController(ctx, workers);
}

class DaemonSetController implements Controller {
  readonly #ctx: ControllerContext;
  readonly #events: EventSink;
  readonly #control: PodControl<appsV1.DaemonSet>;
  readonly #nodes: Informer<coreV1.Node>;
  readonly #revisions: Revisions<appsV1.DaemonSet>;
  readonly #replacements: Replacements<appsV1.DaemonSet>;
  readonly #queue: WorkQueue;
  readonly #failedPodsBackoff = new FailedPodsBackoff();

  constructor(ctx: ControllerContext, workers: number) {
    this.#ctx = ctx;
    this.#events = ctx.events("daemonset-controller");
    this.#queue = new WorkQueue(
      "daemonset",
      (key) => this.#reconcile(key),
      queueOptions(ctx, workers),
    );
    this.#control = new PodControl(ctx, {
      ownerCollection: daemonSets,
      events: this.#events,
      matcher: (ds) => labelMatcher(ds.spec.selector),
      adoptsFinished: true,
      enqueue: (key) => this.#queue.add(key),
    });
    this.#replacements = new Replacements(ctx, this.#control, this.#queue);
    this.#revisions = new Revisions(
      ctx,
      this.#events,
      daemonSets,
      (ds) => labelMatcher(ds.spec.selector),
      (key) => this.#queue.add(key),
    );
    this.#nodes = ctx.informers.for(nodes);
    const enqueue = (ds: appsV1.DaemonSet) => this.#queue.add(keyOf(ds));
    this.#control.owners.on({ add: enqueue, update: (_, ds) => enqueue(ds), delete: enqueue });
    this.#nodes.on({
      add: (node) => this.#enqueueForNode(node),
      update: (before, after) => this.#enqueueForNode(after, before),
      // A pod may be pinned to the node even if it should no longer run there.
      delete: () => this.#control.owners.lister.list().forEach(enqueue),
    });
  }

  start(): void {
    this.#queue.start();
  }

  async stop(): Promise<void> {
    await this.#queue.stop();
    this.#control.refusals.stop();
  }

  #enqueueForNode(node: coreV1.Node, before?: coreV1.Node): void {
    for (const ds of this.#control.owners.lister.list()) {
      const current = nodeShouldRunDaemonPod(ds.spec.template, node);
      if (before) {
        const previous = nodeShouldRunDaemonPod(ds.spec.template, before);
        if (
          previous.shouldRun === current.shouldRun &&
          previous.shouldContinueRunning === current.shouldContinueRunning
        )
          continue;
      } else if (!current.shouldRun && !current.shouldContinueRunning) continue;
      this.#queue.add(keyOf(ds));
    }
  }

  async #reconcile(key: string): Promise<Outcome> {
    const set = this.#control.owners.lister.get(key);
    if (!set) {
      this.#control.forget(key);
      return;
    }
    // The garbage collector handles the pods and revisions of a DaemonSet that is being deleted.
    if (set.metadata.deletionTimestamp) return;
    const history = syncHistory({
      ownerCollection: daemonSets,
      owner: set,
      template: set.spec.template,
      labels: set.spec.template.metadata?.labels,
      hashLabel: REVISION_LABEL,
      collisionCount: set.status?.collisionCount,
      revisions: await this.#revisions.claim(set),
      version: this.#ctx.gates.version,
    });
    if ((await this.#revisions.commit(set, history)) === "collision") {
      const status = { ...set.status!, collisionCount: (set.status?.collisionCount ?? 0) + 1 };
      await execute(
        this.#ctx.transport,
        this.#events,
        updateStatus(daemonSets, { ...set, status }),
      );
      return;
    }
    const satisfied = await this.#control.satisfiedExpectations(key, set);
    const pods = await this.#control.claimPods(set);
    const now = this.#ctx.clock.now();
    const backoffKey = (node: string) => `${set.metadata.uid}/${set.metadata.generation}/${node}`;
    const plan = reconcileDaemonSet({
      set,
      pods,
      nodes: this.#nodes.lister.list(),
      hash: hashOf(history.current),
      equalHashes: history.equal.map(hashOf),
      now,
      canReplaceFailedPod: (node) => {
        const wait = this.#failedPodsBackoff.remaining(backoffKey(node), this.#ctx.clock.elapsed());
        // The queue keeps only the earliest timer of a key, so each sync asks again.
        if (wait > 0) this.#queue.addAfter(key, wait);
        return wait <= 0;
      },
    });
    const requeueAfter = timeUntilAvailable(pods, set.spec.minReadySeconds ?? 0, now);
    if (requeueAfter !== undefined) this.#queue.addAfter(key, requeueAfter);
    const failures = new Failures();
    if (satisfied) {
      for (const pod of plan.terminated)
        this.#recordTerminatedPod(set, pod, backoffKey(pod.spec.nodeName ?? ""));
      const mayCreate =
        plan.create.length > 0 &&
        this.#replacements.mayCreate(set, plan.status.desiredNumberScheduled);
      const failed = await this.#control.createAndRemove(
        key,
        set,
        mayCreate ? plan.create.slice(0, BURST_REPLICAS) : [],
        plan.remove.slice(0, BURST_REPLICAS),
      );
      if (failed) failures.add(failed.error);
    }
    if (!deepEqual(set.status, plan.status))
      await execute(
        this.#ctx.transport,
        this.#events,
        updateStatus(daemonSets, { ...set, status: plan.status }),
      );
    failures.throwFirst();
    const liveHashes = new Set(pods.map((p) => p.metadata.labels?.[REVISION_LABEL] ?? ""));
    await executeEach(
      this.#ctx.transport,
      this.#events,
      truncateHistory(history.old, liveHashes, set.spec.revisionHistoryLimit ?? 10, "all"),
    );
    return satisfied ? undefined : { requeueAfter: RECHECK_INTERVAL };
  }

  #recordTerminatedPod(set: appsV1.DaemonSet, pod: coreV1.Pod, backoffKey: string): void {
    const description = `daemon pod ${pod.metadata.namespace}/${pod.metadata.name} on node ${pod.spec.nodeName}`;
    const owner = referenceTo(set, daemonSets);
    if (pod.status?.phase === "Succeeded") {
      this.#events.event(
        owner,
        "Normal",
        "SucceededDaemonPod",
        `Found succeeded ${description}, will try to delete it`,
      );
      return;
    }
    this.#events.event(
      owner,
      "Warning",
      "FailedDaemonPod",
      `Found failed ${description}, will try to kill it`,
    );
    this.#failedPodsBackoff.recordFailure(backoffKey, this.#ctx.clock.elapsed());
  }
}
