// Rows and problems of `status`, on a control plane machine and on a worker.
import type * as core from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { type Problem, problem } from "../model/problems.ts";
import type { ComponentStatus, NodeStatus } from "../processes/status-socket.ts";

export function nodeRows(nodes: readonly core.Node[], pods: readonly core.Pod[]): NodeStatus[] {
  const podsOn = Map.groupBy(pods, (pod) => pod.spec.nodeName);
  return nodes.map((n) => ({
    name: n.metadata.name!,
    ready: isReady(n),
    address: n.status?.addresses?.find((a) => a.type === "InternalIP")?.address ?? "",
    version: n.status?.nodeInfo?.kubeletVersion ?? "",
    runtime: n.status?.nodeInfo?.containerRuntimeVersion ?? "",
    pods: podsOn.get(n.metadata.name)?.length ?? 0,
  }));
}

export function componentProblem(
  row: Pick<ComponentStatus, "name" | "node" | "healthy" | "message" | "cause">,
): Problem {
  const { name, node, healthy, message, cause } = row;
  const code = healthy ? "ComponentRemoved" : "ComponentUnhealthy";
  const found = problem(code, node ? `${name} on ${node}` : name, message);
  return { ...found, subject: name, ...(cause && { cause }) };
}

/** Removes the problems that several replicas or checks have found alike. */
export const withoutDuplicates = (problems: readonly Problem[]): Problem[] => [
  ...new Map(problems.map((each) => [each.message, each])).values(),
];

export const findingProblems = (
  rows: readonly Pick<ComponentStatus, "node" | "findings">[],
): Problem[] =>
  withoutDuplicates(
    rows.flatMap(({ node, findings = [] }) =>
      findings.map(({ code, detail }) => problem(code, node, detail)),
    ),
  );

/** Leaves out the nodes that were removed, by stopping their host and deleting their Node. */
export function withoutRemovedNodes(
  rows: readonly ComponentStatus[],
  nodes: readonly core.Node[],
): ComponentStatus[] {
  const names = new Set(nodes.map(({ metadata }) => metadata.name));
  return rows.filter(({ stoppedNodes }) => stoppedNodes?.some((name) => names.has(name)) ?? true);
}

/**
 * A row of `status -o json`. What does not run has no PID, because `kill 0` would end the script that
 * reads it.
 */
export function publishedRow(
  row: ComponentStatus,
): Omit<ComponentStatus, "pid"> & { pid: number | null } {
  const isRunning = row.pid > 0 || (row.healthy && !row.absence);
  return isRunning ? row : { ...row, pid: null };
}
