// The disruption controller: maintains the status of PodDisruptionBudgets.

import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as metaV1 from "../../api/gen/meta/v1.ts";
import type * as policyV1 from "../../api/gen/policy/v1.ts";
import { type KubeObject, parseApiVersion } from "../../api/object.ts";
import { selectorOf } from "../../api/rules/label-matcher.ts";
import { type EventType, referenceTo } from "../../client/events.ts";
import type { Informer } from "../../client/informer.ts";
import {
  deployments,
  keyOf,
  podDisruptionBudgets,
  pods,
  replicaSets,
  replicationControllers,
  statefulSets,
} from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { sum } from "../../platform/sum.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  executeAll,
  queueOptions,
} from "../framework/context.ts";
import { byController, controllerOf } from "../framework/controller-ref-manager.ts";
import { RECHECK_INTERVAL } from "../framework/expectations.ts";
import { indexByLabel, SelectorIndex, selectObjects } from "../framework/selections.ts";
import { selectorText } from "../framework/selector-text.ts";
import { updateStatus } from "../framework/write.ts";
import { needsExpectedScale, reconcileBudget } from "./core.ts";
import { ScaleClient } from "./scale.ts";
import { syncStalePodDisruption } from "./stale.ts";

export function disruptionController(ctx: ControllerContext, workers: number): Controller {
  const sink = ctx.events("controllermanager");
  const budgets = ctx.informers.for(podDisruptionBudgets);
  const allPods = indexByLabel(ctx.informers.for(pods)).addIndex(
    byController.name,
    byController.values,
  );
  const sets = ctx.informers.for(replicaSets).addIndex(byController.name, byController.values);
  const selectors = new SelectorIndex();
  const owners = new Map<string, Informer<KubeObject>>();
  for (const collection of [replicaSets, replicationControllers, statefulSets, deployments])
    owners.set(
      `${collection.group}/${collection.kind}`,
      ctx.informers.for<KubeObject>(collection as never),
    );

  /** A custom resource may have the name of a built-in kind. */
  const ownersOf = (ref: metaV1.OwnerReference): Informer<KubeObject> | undefined =>
    owners.get(`${parseApiVersion(ref.apiVersion).group}/${ref.kind}`);

  const replicas = (o: KubeObject) => (o as { spec?: { replicas?: number } }).spec?.replicas ?? 1;

  /**
   * The controller that sets a pod's replica count: its ReplicaSet's Deployment, or else its direct
   * controller.
   */
  const scaleController = (pod: coreV1.Pod): KubeObject | undefined => {
    const find = (o: KubeObject) => {
      const ref = controllerOf(o);
      const found = ref && ownersOf(ref)?.lister.get(`${pod.metadata.namespace}/${ref.name}`);
      return found && found.metadata.uid === ref.uid ? found : undefined;
    };
    const first = find(pod);
    const isOfDeployment =
      first &&
      controllerOf(pod)!.kind === "ReplicaSet" &&
      controllerOf(first)?.kind === "Deployment";
    return (isOfDeployment && find(first)) || first;
  };

  const scales = new ScaleClient(ctx.transport);

  /** Unmanaged pods do not count toward the expected scale. */
  const getExpectedScale = async (all: readonly coreV1.Pod[]): Promise<number | Error> => {
    const found = new Map<string, number>();
    for (const pod of all) {
      const ref = controllerOf(pod);
      if (!ref || found.has(ref.uid)) continue;
      const owner = scaleController(pod);
      if (owner) {
        found.set(owner.metadata.uid ?? "", replicas(owner));
        continue;
      }
      try {
        const scale = ownersOf(ref)
          ? undefined
          : await scales.getReplicas(ref, pod.metadata.namespace);
        if (scale === undefined)
          return new Error(`found no controllers for pod ${JSON.stringify(pod.metadata.name)}`);
        found.set(ref.uid, scale);
      } catch (error) {
        return error as Error;
      }
    }
    return sum(found.values());
  };

  const staleQueue = new WorkQueue(
    "stale_pod_disruption",
    async (key) => {
      const pod = allPods.lister.get(key);
      const plan = pod && syncStalePodDisruption(pod, ctx.clock.now());
      if (!plan) return;
      await executeAll(ctx.transport, sink, plan.writes);
      return plan.requeueAfter === undefined ? undefined : { requeueAfter: plan.requeueAfter };
    },
    queueOptions(ctx, 1),
  );
  const enqueueIfStale = (pod: coreV1.Pod) => {
    if (syncStalePodDisruption(pod, ctx.clock.now())) staleQueue.add(keyOf(pod));
  };

  /** UIDs of the pods that already have a MultiplePodDisruptionBudgets event. */
  const warned = new Set<string>();
  const warnOfMultipleBudgets = (budgetPods: readonly coreV1.Pod[]) => {
    for (const pod of budgets.lister.size > 1 ? budgetPods : []) {
      const { uid = "", namespace, name } = pod.metadata;
      if (warned.has(uid) || selectors.selecting(pod).length < 2) continue;
      warned.add(uid);
      const message = `Pod ${JSON.stringify(namespace)}/${JSON.stringify(name)} matches multiple PodDisruptionBudgets, so it can't be evicted.`;
      sink.event(referenceTo(pod, pods), "Warning", "MultiplePodDisruptionBudgets", message);
    }
  };

  /**
   * By budget, the evicted pods that are gone. A StatefulSet can reuse such a name before the next
   * sync, and the new pod would then count as disrupted for two minutes.
   */
  const evicted = new Map<string, Set<string>>();
  const noteEviction = (pod: coreV1.Pod): void => {
    const { name = "" } = pod.metadata;
    for (const key of selectors.selecting(pod))
      if (budgets.lister.get(key)?.status?.disruptedPods?.[name])
        evicted.set(key, new Set(evicted.get(key)).add(name));
  };

  const queue: WorkQueue = new WorkQueue(
    "disruption",
    async (key) => {
      const budget = budgets.lister.get(key);
      if (!budget) return;
      const selector = selectorOf(budget.spec.selector);
      const matching = selectObjects(allPods, budget.metadata.namespace, selector);
      warnOfMultipleBudgets(matching);
      const recordEvent = (type: EventType, reason: string, message: string) =>
        sink.event(referenceTo(budget, podDisruptionBudgets), type, reason, message);
      if (matching.length === 0) recordEvent("Normal", "NoPods", "No matching pods found");
      const scale = needsExpectedScale(budget) ? await getExpectedScale(matching) : matching.length;
      if (scale instanceof Error)
        recordEvent(
          "Warning",
          "CalculateExpectedPodCountFailed",
          `Failed to calculate the number of expected pods: ${scale.message}`,
        );
      else if (needsExpectedScale(budget) && matching.some((p) => !controllerOf(p)))
        recordEvent("Warning", "UnmanagedPods", unmanagedPodsMessage(budget.spec.selector));
      // No event announces that a custom resource's scale can be read again.
      if (scale instanceof Error) queue.addAfter(key, RECHECK_INTERVAL);
      const gone = evicted.get(key);
      const {
        status,
        requeueAfter,
        notDeleted = [],
      } = reconcileBudget({
        budget: gone ? withoutDisruptions(budget, gone) : budget,
        pods: matching,
        scale,
        now: ctx.clock.now(),
      });
      if (!deepEqual(status, budget.status))
        await execute(
          ctx.transport,
          sink,
          updateStatus(podDisruptionBudgets, { ...budget, status }),
        );
      const overdue = `Pod was expected by PDB ${key} to be deleted but it wasn't`;
      for (const pod of notDeleted)
        sink.event(referenceTo(pod, pods), "Warning", "NotDeleted", overdue);
      if (evicted.get(key) === gone) evicted.delete(key);
      return requeueAfter === undefined ? undefined : { requeueAfter };
    },
    queueOptions(ctx, workers),
  );
  const enqueueBudgets = (pod: coreV1.Pod) => {
    for (const key of selectors.selecting(pod)) queue.add(key);
  };
  const enqueueBudgetsBelow = (owner: KubeObject): void => {
    const ownedSets = sets.lister.byIndex(byController.name, byController.ownerKey(owner));
    for (const controller of [owner, ...ownedSets])
      allPods.lister
        .byIndex(byController.name, byController.ownerKey(controller))
        .forEach(enqueueBudgets);
  };
  const onBudget = (budget: policyV1.PodDisruptionBudget): void => {
    selectors.set(keyOf(budget), budget.metadata.namespace, selectorOf(budget.spec.selector));
    queue.add(keyOf(budget));
  };
  budgets.on({
    add: onBudget,
    update: (_, budget) => onBudget(budget),
    delete: (budget) => {
      selectors.delete(keyOf(budget));
      evicted.delete(keyOf(budget));
    },
  });
  allPods.on({
    add: (pod) => {
      enqueueBudgets(pod);
      enqueueIfStale(pod);
    },
    update: (before, after) => {
      enqueueIfStale(after);
      if (!deepEqual(before.metadata.labels, after.metadata.labels)) enqueueBudgets(before);
      enqueueBudgets(after);
    },
    delete: (pod) => {
      noteEviction(pod);
      enqueueBudgets(pod);
      warned.delete(pod.metadata.uid ?? "");
    },
  });
  for (const informer of owners.values()) {
    informer.on({
      // A pod may reach the cache before its controller.
      add: (owner, initial) => {
        if (budgets.lister.size > 0 && !initial) enqueueBudgetsBelow(owner);
      },
      update: (before, after) => {
        if (budgets.lister.size > 0 && replicas(before) !== replicas(after))
          enqueueBudgetsBelow(after);
      },
    });
  }
  return {
    start() {
      queue.start();
      staleQueue.start();
    },
    async stop() {
      await Promise.all([queue.stop(), staleQueue.stop()]);
    },
  };
}

function withoutDisruptions(
  budget: policyV1.PodDisruptionBudget,
  names: ReadonlySet<string>,
): policyV1.PodDisruptionBudget {
  const others = Object.entries(budget.status?.disruptedPods ?? {}).filter(
    ([name]) => !names.has(name),
  );
  return { ...budget, status: { ...budget.status!, disruptedPods: Object.fromEntries(others) } };
}

/** The message is upstream's. */
const unmanagedPodsMessage = (selector: metaV1.LabelSelector = {}): string =>
  `Pods selected by this PodDisruptionBudget (selector: ${selectorText(selector)}) were found to be unmanaged. ` +
  "As a result, the status of the PDB cannot be calculated correctly, which may result in undefined behavior. " +
  'To account for these pods please set ".spec.minAvailable" field of the PDB to an integer value.';
