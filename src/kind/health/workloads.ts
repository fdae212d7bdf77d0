// Compares an add-on's DaemonSet or Deployment with what runs of it. Pure.
import type * as apps from "../../api/gen/apps/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { matchesNodeSelectorAndAffinity } from "../../api/rules/node-affinity.ts";
import { MACHINE_LABEL } from "../../api/rules/node-join.ts";
import { findUntoleratedTaint } from "../../api/rules/taints.ts";
import type { Observed } from "../../cluster/health/probes.ts";
import type { Absence, ComponentStatus } from "../../platform/component.ts";
import { builtInComponentOf } from "../kubeadm/images.ts";
import {
  belongsTo,
  isUsersTaint,
  type SystemWorkload,
  worksUnscheduled,
} from "../kubeadm/workloads.ts";

export type Workload = apps.DaemonSet | apps.Deployment;

const hasBuiltIn = (pod: Pick<core.Pod, "metadata" | "spec">): boolean =>
  pod.spec.containers.some((container) => builtInComponentOf(pod, container));

function mayRunOn(spec: core.PodSpec, node: core.Node): boolean {
  const taints = (node.spec.taints ?? []).filter(
    (taint) => isUsersTaint(taint) && taint.effect !== "PreferNoSchedule",
  );
  return (
    matchesNodeSelectorAndAffinity(spec, node) &&
    !findUntoleratedTaint(taints, spec.tolerations ?? [])
  );
}

/**
 * Returns a row for each place where the built-in component does not run, and so reports none.
 * @param live undefined if the object does not exist
 */
export function absentRows(
  workload: SystemWorkload,
  live: Workload | undefined,
  { nodes, pods, components }: Observed,
): ComponentStatus[] {
  const { target, rowNames } = workload;
  const isDaemonSet = target.resource === "daemonsets";
  const title = `${isDaemonSet ? "DaemonSet" : "Deployment"} ${target.namespace}/${target.name}`;
  const row = (absence: Absence, healthy: boolean, what: string, node = ""): ComponentStatus => ({
    name: rowNames[0],
    node,
    healthy,
    message: `${title} ${what}`,
    absence,
    version: "",
    address: "",
    pid: 0,
    memory: 0,
  });
  if (!live) return [row("removed", true, "was deleted")];
  if ((live as apps.Deployment).spec.replicas === 0)
    return [row("removed", true, "is scaled to 0")];

  const nodesWith = (names: readonly string[]): Set<string | undefined> =>
    new Set(components.filter(({ name }) => names.includes(name)).map(({ node }) => node));
  const local = nodesWith(["kubelet"]);
  const reporting = nodesWith(rowNames);
  // A placeholder is Ready before its component has started, and a status can outlast a reboot.
  const hasStarted = (pod: core.Pod): boolean =>
    !hasBuiltIn(pod) || !local.has(pod.spec.nodeName) || reporting.has(pod.spec.nodeName);
  const served = new Set(
    pods
      .filter((pod) => belongsTo(pod, workload) && !pod.metadata.deletionTimestamp)
      .filter((pod) => (isReady(pod) && hasStarted(pod)) || worksUnscheduled(pod))
      .map(({ spec }) => spec.nodeName),
  );

  const { template } = live.spec;
  const spec = template.spec!;
  const metadata = { ...template.metadata, namespace: target.namespace };
  const isReplaced = !hasBuiltIn({ metadata, spec });
  const judge = (isServed: boolean, node?: string): ComponentStatus[] => {
    if (!isServed)
      return [row(isReplaced ? "replaced" : "missing", false, "has no ready pod", node)];
    return isReplaced ? [row("replaced", true, `runs ${spec.containers[0]?.image}`, node)] : [];
  };

  if (!isDaemonSet)
    return served.size > 0 || nodes.some((node) => mayRunOn(spec, node))
      ? judge(served.size > 0)
      : [row("unschedulable", false, "fits no node")];
  // A node that is down is a problem of its own, and a simulated one needs no agents.
  const needsAgents = (node: core.Node): boolean =>
    local.has(node.metadata.name) || (isReady(node) && !!node.metadata.labels?.[MACHINE_LABEL]);
  return nodes.filter(needsAgents).flatMap((node) => {
    const { name } = node.metadata;
    return served.has(name) || mayRunOn(spec, node)
      ? judge(served.has(name), name)
      : [row("removed", true, "does not select the node", name)];
  });
}
