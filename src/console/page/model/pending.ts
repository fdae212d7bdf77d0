// What must still happen before a stored change has taken effect.
import type * as apps from "../../../api/gen/apps/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { plural } from "../../../platform/plural.ts";

type Workload = KubeObject & {
  spec: { replicas?: number; paused?: boolean; updateStrategy?: { type?: string } };
  status?: Partial<apps.DeploymentStatus & apps.DaemonSetStatus>;
};

function pendingDeletion(kind: string, { metadata: { finalizers = [] } }: KubeObject): string {
  if (finalizers.length > 0)
    return `the finalizer${finalizers.length > 1 ? "s" : ""} ${finalizers.join(", ")}`;
  if (kind === "namespaces") return "the objects in it to be deleted";
  return kind === "pods" ? "the kubelet to stop the containers" : "the deletion to finish";
}

function pendingRollout(kind: string, workload: Workload): string | undefined {
  const { metadata, spec, status = {} } = workload;
  if ((status.observedGeneration ?? 0) < (metadata.generation ?? 0)) return "its controller";
  const desired = spec.replicas ?? status.desiredNumberScheduled ?? 0;
  const total = status.replicas ?? status.currentNumberScheduled ?? 0;
  const ready = status.readyReplicas ?? status.numberReady ?? 0;
  const updated = status.updatedReplicas ?? status.updatedNumberScheduled ?? 0;
  if (total > updated && kind !== "replicasets.apps") {
    if (spec.paused) return "the rollout to be resumed";
    const old = plural(total - updated, "old pod");
    return spec.updateStrategy?.type === "OnDelete"
      ? `you to delete ${old}, as the update strategy is OnDelete`
      : `${old} to be replaced`;
  }
  if (total > desired) return `${plural(total - desired, "pod")} to stop`;
  return ready < desired ? `its pods: ${ready} of ${desired} ready` : undefined;
}

/**
 * Completes the sentence "Waiting for …", or returns undefined if nothing is left to do.
 * @param kind such as "deployments.apps"
 */
export function pendingOf(kind: string, object: KubeObject): string | undefined {
  if (object.metadata.deletionTimestamp) return pendingDeletion(kind, object);
  return /^(deployment|statefulset|daemonset|replicaset)s\.apps$/.test(kind)
    ? pendingRollout(kind, object as Workload)
    : undefined;
}
