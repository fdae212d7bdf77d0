// The Deployment controller: watches Deployments, their ReplicaSets and (for Recreate) their pods,
// and executes the plans of core.ts.

import type * as appsV1 from "../../api/gen/apps/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { labelMatcher } from "../../api/rules/label-matcher.ts";
import { isAlreadyExists, isNamespaceTerminating } from "../../api/status.ts";
import { type EventSink, referenceTo } from "../../client/events.ts";
import type { Informer } from "../../client/informer.ts";
import { deployments, keyOf, pods, replicaSets, resource } from "../../client/resources.ts";
import { type Outcome, WorkQueue } from "../../client/workqueue.ts";
import { errorMessage } from "../../platform/errors.ts";
import {
  adoptAndRelease,
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
  recheckDeletionTimestamp,
} from "../framework/context.ts";
import {
  byController,
  claimObjects,
  controllerOf,
  isControlledBy,
} from "../framework/controller-ref-manager.ts";
import { Expectations, RECHECK_INTERVAL } from "../framework/expectations.ts";
import { Failures } from "../framework/failures.ts";
import { equalIgnoreHash } from "../framework/hash.ts";
import { updateStatus, type Write } from "../framework/write.ts";
import { reconcileDeployment } from "./core.ts";
import { newCondition, reasons, withCondition } from "./status.ts";
import { hasProgressDeadline } from "./util.ts";

export function deploymentController(ctx: ControllerContext, workers: number): Controller {
  return new DeploymentController(ctx, workers);
}

class DeploymentController implements Controller {
  readonly #ctx: ControllerContext;
  readonly #events: EventSink;
  readonly #deployments: Informer<appsV1.Deployment>;
  readonly #sets: Informer<appsV1.ReplicaSet>;
  readonly #pods: Informer<coreV1.Pod>;
  readonly #queue: WorkQueue;
  readonly #expectations: Expectations;

  constructor(ctx: ControllerContext, workers: number) {
    this.#ctx = ctx;
    this.#events = ctx.events("deployment-controller");
    this.#queue = new WorkQueue(
      "deployment",
      (key) => this.#reconcile(key),
      queueOptions(ctx, workers),
    );
    this.#deployments = ctx.informers.for(deployments);
    this.#sets = ctx.informers.for(replicaSets).addIndex(byController.name, byController.values);
    this.#pods = ctx.informers.for(pods).addIndex(byController.name, byController.values);
    this.#expectations = new Expectations(ctx.clock);
    const enqueue = (d: appsV1.Deployment) => this.#queue.add(keyOf(d));
    this.#deployments.on({ add: enqueue, update: (_, d) => enqueue(d), delete: enqueue });
    this.#sets.on({
      add: (rs) => this.#onReplicaSetChange(rs),
      update: (before, after) => {
        if (controllerOf(before)?.uid !== controllerOf(after)?.uid)
          this.#onReplicaSetChange(before);
        this.#onReplicaSetChange(after);
      },
      delete: (rs) => this.#onReplicaSetChange(rs),
    });
    this.#pods.on({ delete: (pod) => this.#podDeleted(pod) });
  }

  start(): void {
    this.#queue.start();
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  #ownerOf(rs: appsV1.ReplicaSet): appsV1.Deployment | undefined {
    const ref = controllerOf(rs);
    if (ref?.kind !== deployments.kind) return undefined;
    const d = this.#deployments.lister.get(`${rs.metadata.namespace}/${ref.name}`);
    return d?.metadata.uid === ref.uid ? d : undefined;
  }

  #onReplicaSetChange(rs: appsV1.ReplicaSet): void {
    if (controllerOf(rs)) {
      const d = this.#ownerOf(rs);
      if (d) this.#queue.add(keyOf(d));
      return;
    }
    for (const d of this.#deployments.lister.list(rs.metadata.namespace))
      if (labelMatcher(d.spec.selector)(rs.metadata.labels)) this.#queue.add(keyOf(d));
  }

  /**
   * Recreate waits until the last old pod is deleted, which the ReplicaSet's status does not show.
   */
  #podDeleted(pod: coreV1.Pod): void {
    const ref = controllerOf(pod);
    if (ref?.kind !== replicaSets.kind) return;
    const rs = this.#sets.lister.get(`${pod.metadata.namespace}/${ref.name}`);
    const d = rs && this.#ownerOf(rs);
    if (d?.spec.strategy?.type === "Recreate") this.#queue.add(keyOf(d));
  }

  async #reconcile(key: string): Promise<Outcome> {
    const d = this.#deployments.lister.get(key);
    if (!d) {
      this.#expectations.forget(key);
      return;
    }
    const controlled = () => this.#sets.lister.byIndex(byController.name, byController.ownerKey(d));
    const listFromServer = async () => {
      const { items } = await resource(
        this.#ctx.transport,
        replicaSets,
        d.metadata.namespace,
      ).list();
      return items.filter((set) => isControlledBy(set, d));
    };
    await this.#expectations.relistIfUncertain(key, listFromServer, controlled);
    // Deciding on stale replica counts would create too many pods, or too few.
    if (this.#expectations.pendingWrites(key, this.#sets).length > 0)
      return { requeueAfter: RECHECK_INTERVAL };
    const candidates = [
      ...controlled(),
      ...this.#sets.lister.byIndex(byController.name, byController.orphanKey(d.metadata.namespace)),
    ];
    const claimed = claimObjects(
      deployments,
      d,
      replicaSets,
      candidates,
      labelMatcher(d.spec.selector),
    );
    if (claimed.adopt.length > 0)
      await recheckDeletionTimestamp(this.#ctx.transport, deployments, d);
    await adoptAndRelease(this.#ctx.transport, this.#events, claimed);
    // Adoption changes the ReplicaSet, so the plan needs its watch event.
    if (claimed.adopt.length > 0) return { requeueAfter: RECHECK_INTERVAL };
    const plan = reconcileDeployment({
      deployment: d,
      sets: claimed.owned,
      podsOf: (rs) => this.#pods.lister.byIndex(byController.name, byController.ownerKey(rs)),
      reportsTerminating: this.#ctx.gates.enabled("DeploymentReplicaSetTerminatingReplicas"),
      now: this.#ctx.clock.now(),
    });
    const failures = new Failures();
    for (const write of plan.writes) {
      try {
        if (write.op === "create") {
          if (!(await this.#createSet(d, write))) return { requeueAfter: RECHECK_INTERVAL };
          continue;
        }
        const written = await execute(this.#ctx.transport, this.#events, write);
        if (written && write.collection.resource === replicaSets.resource)
          this.#expectations.expectWrite(key, written);
      } catch (error) {
        this.#expectations.recordFailure(key, error);
        // The status does not depend on whether old, empty ReplicaSets are gone.
        if (write.op !== "delete") throw error;
        failures.add(error);
      }
    }
    failures.throwFirst();
    return plan.requeueAfter === undefined ? undefined : { requeueAfter: plan.requeueAfter };
  }

  /** Returns false if the sync should stop and wait for a watch event. */
  async #createSet(d: appsV1.Deployment, write: Write & { op: "create" }): Promise<boolean> {
    const { transport } = this.#ctx;
    try {
      const created = await execute(transport, this.#events, write);
      if (created) this.#expectations.expectWrite(keyOf(d), created);
      return true;
    } catch (error) {
      if (isNamespaceTerminating(error)) return false;
      if (isAlreadyExists(error))
        return this.#handleNameCollision(d, write.object as appsV1.ReplicaSet, error);
      const message = errorMessage(error);
      this.#events.event(
        referenceTo(d, deployments),
        "Warning",
        reasons.createError,
        `Failed to create new replica set ${JSON.stringify(write.object.metadata.name)}: ${message}`,
      );
      if (hasProgressDeadline(d)) {
        const failed = newCondition(
          "Progressing",
          "False",
          reasons.createError,
          `Failed to create new replica set ${JSON.stringify(write.object.metadata.name)}: ${message}`,
          this.#ctx.clock.now(),
        );
        const status = {
          ...d.status,
          conditions: withCondition(d.status?.conditions ?? [], failed),
        };
        await execute(transport, this.#events, updateStatus(deployments, { ...d, status }));
      }
      throw error;
    }
  }

  /**
   * Either the cache is stale and the ReplicaSet is ours, or the hash collides and `collisionCount`
   * must increase.
   */
  async #handleNameCollision(
    d: appsV1.Deployment,
    desired: appsV1.ReplicaSet,
    error: unknown,
  ): Promise<boolean> {
    const { namespace, name = "" } = desired.metadata;
    const found = await this.#ctx.transport.get<appsV1.ReplicaSet>({
      ...replicaSets,
      namespace,
      name,
    });
    if (isControlledBy(found, d) && equalIgnoreHash(found.spec.template, d.spec.template))
      return false;
    const status = { ...d.status, collisionCount: (d.status?.collisionCount ?? 0) + 1 };
    await execute(this.#ctx.transport, this.#events, updateStatus(deployments, { ...d, status }));
    throw error;
  }
}
