// Decides on which node a restored volume goes.
import type * as apps from "../../api/gen/apps/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { matchesNodeSelectorAndAffinity } from "../../api/rules/node-affinity.ts";
import { isTerminal } from "../../api/rules/pods.ts";
import { podTemplateOf } from "../../api/rules/references/objects.ts";
import { findUntoleratedTaint } from "../../api/rules/taints.ts";
import { volumeMatchesNode } from "../../api/rules/volumes.ts";

const HOSTNAME_LABEL = "kubernetes.io/hostname";

export type Placement = { node: core.Node; why?: undefined } | { node?: undefined; why: string };

const suits = (pod: core.PodSpec, node: core.Node): boolean =>
  matchesNodeSelectorAndAffinity(pod, node) &&
  !findUntoleratedTaint(node.spec?.taints ?? [], pod.tolerations ?? []);

/**
 * A volume stays with its node for as long as that exists, because the node may have newer data.
 * Otherwise, all volumes of the same pods get the same node.
 *
 * @param pods those that use the volume
 * @param preferred the names of the nodes that are tried first
 */
export function placeVolume(
  volume: core.PersistentVolume,
  pods: readonly core.PodSpec[],
  nodes: readonly core.Node[],
  preferred: readonly string[],
): Placement {
  const own = nodes.find((node) => volumeMatchesNode(volume, node));
  if (own) return isReady(own) ? { node: own } : { why: `node ${own.metadata.name} is not Ready` };
  const rank = ({ metadata }: core.Node): string =>
    `${preferred.includes(metadata.name!) ? 0 : 1}${metadata.name}`;
  const node = nodes
    .filter((each) => isReady(each) && pods.every((pod) => suits(pod, each)))
    .sort((a, b) => rank(a).localeCompare(rank(b)))[0];
  return node ? { node } : { why: "its node no longer exists, and no other can run its pods" };
}

/** The same volume with the node affinity for a node. */
export function onNode(volume: core.PersistentVolume, node: core.Node): core.PersistentVolume {
  if (volumeMatchesNode(volume, node)) return volume;
  const values = [node.metadata.labels?.[HOSTNAME_LABEL] ?? node.metadata.name!];
  const nodeSelectorTerms = [
    { matchExpressions: [{ key: HOSTNAME_LABEL, operator: "In" as const, values }] },
  ];
  return { ...volume, spec: { ...volume.spec, nodeAffinity: { required: { nodeSelectorTerms } } } };
}

/** Whether a pod or a workload's pods mount a PVC. */
export function usesClaim(object: KubeObject, pod: core.PodSpec, claim: string): boolean {
  const { name } = object.metadata;
  const templates = (object as apps.StatefulSet).spec?.volumeClaimTemplates ?? [];
  return (
    templates.some(({ metadata }) => claim.replace(/-\d+$/, "") === `${metadata?.name}-${name}`) ||
    (pod.volumes ?? []).some(
      (each) =>
        (each.ephemeral ? `${name}-${each.name}` : each.persistentVolumeClaim?.claimName) === claim,
    )
  );
}

/** The pods and templates that use a volume. Former revisions and finished pods do not count. */
export function usersOf(
  { spec }: core.PersistentVolume,
  objects: readonly KubeObject[],
): core.PodSpec[] {
  const { namespace, name = "" } = spec.claimRef ?? {};
  return objects.flatMap((object) => {
    const isPod = object.kind === "Pod";
    const pod = (isPod ? (object as core.Pod) : podTemplateOf(object))?.spec;
    const isCurrent = isPod
      ? !isTerminal(object as core.Pod)
      : object.kind !== "ReplicaSet" || !object.metadata.ownerReferences?.length;
    const isUser = pod && object.metadata.namespace === namespace && usesClaim(object, pod, name);
    return isUser && isCurrent ? pod : [];
  });
}
