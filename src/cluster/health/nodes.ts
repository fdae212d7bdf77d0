// Problems that keep nodes from starting pods.

import type * as core from "../../api/gen/core/v1.ts";
import { condition, isReady } from "../../api/rules/conditions.ts";
import { MACHINE_LABEL, POD_NETWORK_BROKEN } from "../../api/rules/node-join.ts";
import { isTerminal } from "../../api/rules/pods.ts";
import { nodesWithoutPolicies, policiesNotEnforced } from "../../api/rules/proxy-mode.ts";
import { tolerates } from "../../api/rules/taints.ts";
import { nodeTaints, UNINITIALIZED_TAINT } from "../../api/rules/well-known.ts";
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

/** These follow from a node's state, which has a problem of its own. */
const taintsOfStates: readonly string[] = [...Object.values(nodeTaints), UNINITIALIZED_TAINT];

const repellingTaintsOf = ({ spec }: core.Node): core.Taint[] =>
  (spec?.taints ?? []).filter(
    ({ key, effect }) => effect !== "PreferNoSchedule" && !taintsOfStates.includes(key),
  );

/** System pods and DaemonSets tolerate much, and many add-ons the control plane's taint. */
const isMeantFor = ({ metadata, spec }: core.Pod, taint: core.Taint): boolean =>
  metadata.namespace !== "kube-system" &&
  !metadata.ownerReferences?.some(({ kind }) => kind === "DaemonSet") &&
  !taint.key.startsWith("node-role.kubernetes.io/") &&
  (spec.tolerations ?? []).some((each) => each.key === taint.key && tolerates(each, taint));

/** @param free the nodes that are neither cordoned nor full */
function taintProblems(free: readonly core.Node[], pods: readonly core.Pod[]): Problem[] {
  const taints = free.map(repellingTaintsOf);
  if (free.length === 0 || taints.some((ofNode) => ofNode.length === 0)) return [];
  const found = problem("AllNodesTainted", free[0]!.metadata.name!, taints[0]![0]!.key);
  const isReserved = taints.some((ofNode) =>
    pods.some((pod) => ofNode.every((taint) => isMeantFor(pod, taint))),
  );
  return [isReserved ? { ...found, severity: "warning" } : found];
}

/** The problems that a node has whatever the others do. */
export function ownNodeProblems(nodes: readonly core.Node[], pods: readonly core.Pod[]): Problem[] {
  const podsOn = Map.groupBy(pods, (pod) => pod.spec.nodeName);
  const problems = nodes.flatMap(
    (node) => nodeProblem(node, podsOn.get(node.metadata.name) ?? []) ?? [],
  );
  const unenforcing = nodesWithoutPolicies(nodes);
  if (unenforcing.length > 0)
    problems.push(problem("NetworkPoliciesNotEnforced", policiesNotEnforced(unenforcing)));
  return problems;
}

/** @param nodes all of the cluster's */
export function nodeProblems(nodes: readonly core.Node[], pods: readonly core.Pod[]): Problem[] {
  const podsOn = Map.groupBy(pods, (pod) => pod.spec.nodeName);
  const [first] = nodes;
  const open = nodes.filter((node) => !node.spec?.unschedulable);
  const free = open.filter((node) => !isFull(node, podsOn.get(node.metadata.name)));
  const problems = [...ownNodeProblems(nodes, pods), ...taintProblems(free, pods)];
  if (first && free.length === 0)
    problems.push(
      problem(open.length > 0 ? "AllNodesFull" : "AllNodesCordoned", first.metadata.name!),
    );
  if (
    first &&
    nodes.every(({ spec }) => spec?.taints?.some(({ key }) => key === UNINITIALIZED_TAINT))
  )
    problems.push(problem("NodesUninitialized", first.metadata.name!));
  return problems;
}
