// Drains each node in turn, as an upgrade of the cluster does.
import type * as core from "../../api/gen/core/v1.ts";
import { isNotFound, StatusError } from "../../api/status.ts";
import { nodes, podDisruptionBudgets, pods } from "../../client/resources.ts";
import { barePodProblems, evictionProblem, isEvictable } from "../judge/drain.ts";
import { workloadProblems } from "../judge/workloads.ts";
import { isKind } from "../model/manifest.ts";
import type { Problem } from "../model/problem.ts";
import type { Trial } from "./trial.ts";

/** Returns the API server's refusal, if there is one. */
async function evict(trial: Trial, { metadata }: core.Pod): Promise<string | undefined> {
  const { namespace, name, uid } = metadata;
  const eviction = {
    apiVersion: "policy/v1",
    kind: "Eviction",
    metadata: { namespace, name },
    deleteOptions: { preconditions: { uid } },
  };
  try {
    await trial.cluster.api.create({ ...pods, namespace, name, subresource: "eviction" }, eviction);
    return undefined;
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    return isNotFound(error) || error.status.code === 409 ? undefined : error.message;
  }
}

/**
 * The node is uncordoned between rounds of evictions. A pod that only fits there, for its zone or
 * its anti-affinity, would find another node in a larger cluster.
 */
async function drainNode(trial: Trial, name: string, onNode: core.Pod[]): Promise<Problem[]> {
  const cordon = (unschedulable: boolean) =>
    trial.cluster.api.patch({ ...nodes, name }, "merge", { spec: { unschedulable } });
  let remaining = onNode;
  while (remaining.length > 0) {
    await cordon(true);
    const refusals = new Map<core.Pod, string>();
    for (const pod of remaining) {
      const refusal = await evict(trial, pod);
      if (refusal) refusals.set(pod, refusal);
    }
    await trial.cluster.idle();
    await cordon(false);
    if (refusals.size === remaining.length) {
      const budgets = await trial.list(podDisruptionBudgets);
      return [...refusals].map(([pod, refusal]) => evictionProblem(pod, refusal, budgets));
    }
    await trial.settle();
    remaining = [...refusals.keys()];
  }
  return [];
}

export async function drainNodes(trial: Trial): Promise<Problem[]> {
  const problems: Problem[] = [];
  // A pod that an earlier drain has moved here need not move again.
  const byNode = Map.groupBy(
    (await trial.list(pods)).filter(isEvictable),
    ({ spec }) => spec.nodeName,
  );
  for (const [name, onNode] of byNode)
    if (name) problems.push(...(await drainNode(trial, name, onNode)));
  const state = await trial.state();
  const ownPods = state.objects.filter((object) => isKind(object, "/Pod")) as core.Pod[];
  return [...problems, ...barePodProblems(ownPods), ...workloadProblems(state, trial.absent())];
}
