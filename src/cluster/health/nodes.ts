// Problems that keep nodes from starting pods.

import type * as core from "../../api/gen/core/v1.ts";
import { condition, isReady } from "../../api/rules/conditions.ts";
import { MACHINE_LABEL, POD_NETWORK_BROKEN } from "../../api/rules/node-join.ts";
import { isTerminal } from "../../api/rules/pods.ts";
import { nodesWithoutPolicies, policiesNotEnforced } from "../../api/rules/proxy-mode.ts";
import { UNINITIALIZED_TAINT } from "../../api/rules/well-known.ts";
import { type Problem, problem } from "../model/problems.ts";

/** Conditions whose taints keep all ordinary pods off a node. */
const blockingConditions = ["DiskPressure", "PIDPressure", "NetworkUnavailable"];

function notReadyProblem(node: core.Node): Problem {
  const ready = condition(node, "Ready");
  const found = problem(
    "NodeNotReady",
    node.metadata.name!,
    ready?.message ?? "its kubelet has not reported yet",
  );
  if (ready?.status !== "Unknown" || !node.metadata.labels?.[MACHINE_LABEL]) return found;
  return {
    ...found,
    remedy:
      "start that machine, or run 'kubun status' there; if this machine has a new address, run 'kubun join URL --detach' there with the new URL",
  };
}

const isFull = (node: core.Node, pods: readonly core.Pod[] = []): boolean =>
  pods.filter((pod) => !isTerminal(pod)).length >= Number(node.status?.allocatable?.pods);

function nodeProblem(node: core.Node, pods: readonly core.Pod[]): Problem | undefined {
  const name = node.metadata.name!;
  if (!isReady(node)) return notReadyProblem(node);
  const network = condition(node, "NetworkUnavailable");
  if (network?.reason === POD_NETWORK_BROKEN)
    return problem(
      network.status === "True" ? "PodNetworkDown" : "PodNetworkFailing",
      name,
      network.message,
    );
  const blocking = node.status?.conditions?.find(
    (c) => c.status === "True" && blockingConditions.includes(c.type),
  );
  if (blocking)
    return problem("NodeCannotStartPods", name, `it has the condition ${blocking.type}`);
  return isFull(node, pods) ? problem("NodeFull", name, node.status!.allocatable!.pods) : undefined;
}

/** The key of a taint that repels new pods. Those of Kubernetes have problems of their own. */
const usersTaintOf = ({ spec }: core.Node): string | undefined =>
  spec?.taints?.find(
    ({ key, effect }) =>
      effect !== "PreferNoSchedule" && !/^node\.(cloudprovider\.)?kubernetes\.io\//.test(key),
  )?.key;

export function nodeProblems(nodes: readonly core.Node[], pods: readonly core.Pod[]): Problem[] {
  const podsOn = Map.groupBy(pods, (pod) => pod.spec.nodeName);
  const problems = nodes.flatMap(
    (node) => nodeProblem(node, podsOn.get(node.metadata.name) ?? []) ?? [],
  );
  const unenforcing = nodesWithoutPolicies(nodes);
  if (unenforcing.length > 0)
    problems.push(problem("NetworkPoliciesNotEnforced", policiesNotEnforced(unenforcing)));
  const [first] = nodes;
  const open = nodes.filter((node) => !node.spec?.unschedulable);
  if (first && open.every((node) => isFull(node, podsOn.get(node.metadata.name))))
    problems.push(
      problem(open.length > 0 ? "AllNodesFull" : "AllNodesCordoned", first.metadata.name!),
    );
  if (open.length > 0 && open.every(usersTaintOf))
    problems.push(problem("AllNodesTainted", open[0]!.metadata.name!, usersTaintOf(open[0]!)!));
  if (
    first &&
    nodes.every(({ spec }) => spec?.taints?.some(({ key }) => key === UNINITIALIZED_TAINT))
  )
    problems.push(problem("NodesUninitialized", first.metadata.name!));
  return problems;
}
