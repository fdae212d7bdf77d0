// Which nodes a DaemonSet's pods belong on
// (https://kubernetes.io/docs/concepts/workloads/controllers/daemonset/#how-daemon-pods-are-scheduled).

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { matchesNodeSelectorAndAffinity } from "../../api/rules/node-affinity.ts";
import { tolerates } from "../../api/rules/taints.ts";
import { nodeTaints } from "../../api/rules/well-known.ts";

/** The tolerations of every daemon pod. Pods with hostNetwork also get `hostNetworkToleration`. */
export const daemonTolerations: readonly coreV1.Toleration[] = [
  { key: nodeTaints.notReady, operator: "Exists", effect: "NoExecute" },
  { key: nodeTaints.unreachable, operator: "Exists", effect: "NoExecute" },
  { key: nodeTaints.disk, operator: "Exists", effect: "NoSchedule" },
  { key: nodeTaints.memory, operator: "Exists", effect: "NoSchedule" },
  { key: nodeTaints.pid, operator: "Exists", effect: "NoSchedule" },
  { key: nodeTaints.unschedulable, operator: "Exists", effect: "NoSchedule" },
];
const hostNetworkToleration: coreV1.Toleration = {
  key: nodeTaints.network,
  operator: "Exists",
  effect: "NoSchedule",
};

export function tolerationsFor(spec: coreV1.PodSpec): coreV1.Toleration[] {
  const added = spec.hostNetwork
    ? [...daemonTolerations, hostNetworkToleration]
    : daemonTolerations;
  const present = spec.tolerations ?? [];
  const isSame = (a: coreV1.Toleration, b: coreV1.Toleration): boolean =>
    a.key === b.key && a.effect === b.effect && a.operator === b.operator;
  // A template's tolerationSeconds would evict the pod from a node that is not ready, again and again.
  return [
    ...present.map((own) => added.find((a) => isSame(a, own)) ?? own),
    ...added.filter((a) => !present.some((own) => isSame(a, own))),
  ];
}

/**
 * Returns whether a daemon pod should be created on the node, and whether an existing daemon pod
 * may keep running there.
 */
export function nodeShouldRunDaemonPod(
  template: coreV1.PodTemplateSpec,
  node: coreV1.Node,
): { shouldRun: boolean; shouldContinueRunning: boolean } {
  const spec = template.spec;
  if (
    !spec ||
    (spec.nodeName && spec.nodeName !== node.metadata.name) ||
    !matchesNodeSelectorAndAffinity(spec, node)
  )
    return { shouldRun: false, shouldContinueRunning: false };
  const tolerations = node.spec?.taints?.length ? tolerationsFor(spec) : [];
  const untolerated = (node.spec?.taints ?? []).filter(
    (t) => t.effect !== "PreferNoSchedule" && !tolerations.some((x) => tolerates(x, t)),
  );
  if (untolerated.length === 0) return { shouldRun: true, shouldContinueRunning: true };
  return {
    shouldRun: false,
    shouldContinueRunning: !untolerated.some((t) => t.effect === "NoExecute"),
  };
}

/**
 * Pins the pod to one node by node affinity, so that the scheduler still binds it. The template's
 * required terms have chosen that node already.
 */
export function withNodeNameAffinity(spec: coreV1.PodSpec, node: string): coreV1.PodSpec {
  const field: coreV1.NodeSelectorRequirement = {
    key: "metadata.name",
    operator: "In",
    values: [node],
  };
  const nodeSelectorTerms = [{ matchFields: [field] }];
  return {
    ...spec,
    affinity: {
      ...spec.affinity,
      nodeAffinity: {
        ...spec.affinity?.nodeAffinity,
        requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms },
      },
    },
    tolerations: tolerationsFor(spec),
  };
}

/**
 * Returns the node that a daemon pod is bound to or, before scheduling, the node that its node
 * affinity pins it to.
 */
export function getTargetNodeName(pod: coreV1.Pod): string | undefined {
  if (pod.spec.nodeName) return pod.spec.nodeName;
  const terms =
    pod.spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution
      ?.nodeSelectorTerms ?? [];
  for (const t of terms)
    for (const f of t.matchFields ?? [])
      if (f.key === "metadata.name" && f.operator === "In") return f.values?.[0];
  return undefined;
}
