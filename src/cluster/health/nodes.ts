// Problems that keep nodes from starting pods.

import type * as core from "../../api/gen/core/v1.ts";
import { condition, isReady } from "../../api/rules/conditions.ts";
import { MACHINE_LABEL, POD_NETWORK_BROKEN } from "../../api/rules/node-join.ts";
import { nodesWithoutPolicies, policiesNotEnforced } from "../../api/rules/proxy-mode.ts";
import { type Problem, problem } from "../model/problems.ts";

/** Conditions whose taints keep all ordinary pods off a node. */
const blockingConditions = ["DiskPressure", "PIDPressure", "NetworkUnavailable"];

const sandboxOf = (pod: core.Pod): core.PodCondition | undefined =>
  condition(pod, "PodReadyToStartContainers");
const sandboxTime = (pod: core.Pod): number => Date.parse(sandboxOf(pod)?.lastTransitionTime ?? "");

export const lacksSandbox = (pod: core.Pod): boolean =>
  pod.status?.phase === "Pending" &&
  !pod.metadata.deletionTimestamp &&
  sandboxOf(pod)?.status === "False";

/**
 * The node is at fault, rather than a pod's spec, if unrelated pods fail and none has succeeded
 * since.
 */
function sandboxProblem(
  node: string,
  pods: readonly core.Pod[],
  failures: ReadonlyMap<unknown, string>,
): Problem | undefined {
  const failing = pods.filter((pod) => lacksSandbox(pod) && failures.has(pod.metadata.uid));
  const [first] = failing;
  if (!first) return undefined;
  const why = `pod ${first.metadata.namespace}/${first.metadata.name}: ${failures.get(first.metadata.uid)}`;
  const workloads = new Set(
    failing.map(({ metadata }) => metadata.ownerReferences?.[0]?.uid ?? metadata.uid),
  );
  const since = Math.min(...failing.map(sandboxTime));
  const hasSucceeded = pods.some(
    (pod) => sandboxOf(pod)?.status === "True" && sandboxTime(pod) > since,
  );
  return problem(
    workloads.size > 1 && !hasSucceeded ? "NodeCannotStartPods" : "PodSandboxFailing",
    node,
    why,
  );
}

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

function nodeProblem(
  node: core.Node,
  pods: readonly core.Pod[],
  failures: ReadonlyMap<unknown, string>,
): Problem | undefined {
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
  const limit = Number(node.status?.allocatable?.pods);
  const isFull =
    pods.filter(({ status }) => status?.phase !== "Succeeded" && status?.phase !== "Failed")
      .length >= limit;
  return (
    sandboxProblem(name, pods, failures) ??
    (isFull ? problem("NodeFull", name, String(limit)) : undefined)
  );
}

/** @param sandboxEvents events with the reason FailedCreatePodSandBox */
export function nodeProblems(
  nodes: readonly core.Node[],
  pods: readonly core.Pod[],
  sandboxEvents: readonly core.Event[],
): Problem[] {
  const failures = new Map(
    sandboxEvents.map((event) => [event.involvedObject.uid, event.message ?? ""]),
  );
  const podsOn = Map.groupBy(pods, (pod) => pod.spec.nodeName);
  const problems = nodes.flatMap(
    (node) => nodeProblem(node, podsOn.get(node.metadata.name) ?? [], failures) ?? [],
  );
  const unenforcing = nodesWithoutPolicies(nodes);
  if (unenforcing.length > 0)
    problems.push(problem("NetworkPoliciesNotEnforced", policiesNotEnforced(unenforcing)));
  const isCordoned = nodes.length > 0 && nodes.every((node) => node.spec?.unschedulable);
  return isCordoned
    ? [...problems, problem("AllNodesCordoned", nodes[0]!.metadata.name!)]
    : problems;
}
