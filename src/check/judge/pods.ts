// The running pods of a cluster, each with its workload.
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { isActive } from "../../api/rules/pods.ts";
import type { ClusterState } from "../model/state.ts";

/** The active pods of each workload of the input. A bare pod is its own workload. */
export function podsByWorkload({
  objects,
  pods,
  replicaSets,
}: ClusterState): Map<KubeObject, core.Pod[]> {
  const ownerOf = ({ metadata }: KubeObject) => metadata.ownerReferences?.[0]?.uid ?? metadata.uid;
  const owners = new Map(replicaSets.map((set) => [set.metadata.uid, ownerOf(set)]));
  const byOwner = Map.groupBy(
    pods.filter(isActive),
    (pod) => owners.get(ownerOf(pod)) ?? ownerOf(pod),
  );
  const workloads = objects.filter(({ metadata }) => byOwner.has(metadata.uid));
  return new Map(workloads.map((workload) => [workload, byOwner.get(workload.metadata.uid)!]));
}
