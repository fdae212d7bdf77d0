// Whether a workload has reached the state that `kubectl rollout status` awaits.
import type * as apps from "../../gen/apps/v1.ts";
import type { KubeObject } from "../../object.ts";
import { groupKindOf } from "../references/objects.ts";

/** Says what is still missing, or nothing if the object is ready. */
export type Shortfall<T> = (object: T) => string | undefined;

const count = (actual: number | undefined, wanted: number, state: string): string | undefined =>
  (actual ?? 0) < wanted ? `${actual ?? 0} of ${wanted} pods are ${state}` : undefined;

const deployment: Shortfall<apps.Deployment> = ({
  spec: { paused, replicas = 1 },
  status = {},
}) => {
  if (paused) return undefined;
  const old = (status.replicas ?? 0) - (status.updatedReplicas ?? 0);
  if (old > 0) return `${old} of ${status.replicas} pods are still old`;
  return count(status.availableReplicas, replicas, "available");
};

const statefulSet: Shortfall<apps.StatefulSet> = ({ spec, status }) => {
  const { replicas = 1, updateStrategy } = spec;
  const partition = updateStrategy?.rollingUpdate?.partition ?? 0;
  const toUpdate = updateStrategy?.type === "OnDelete" ? 0 : replicas - partition;
  return (
    count(status?.availableReplicas, replicas, "available") ??
    count(status?.updatedReplicas, toUpdate, "updated")
  );
};

const daemonSet: Shortfall<apps.DaemonSet> = ({ spec, status }) => {
  const desired = status?.desiredNumberScheduled ?? 0;
  const toUpdate = spec.updateStrategy?.type === "OnDelete" ? 0 : desired;
  return (
    count(status?.numberAvailable, desired, "available") ??
    count(status?.updatedNumberScheduled, toUpdate, "updated")
  );
};

const replicaSet: Shortfall<apps.ReplicaSet> = ({ spec, status }) =>
  count(status?.availableReplicas, spec.replicas ?? 1, "available");

const shortfalls: Readonly<Record<string, Shortfall<never>>> = {
  "/ReplicationController": replicaSet,
  "apps/DaemonSet": daemonSet,
  "apps/Deployment": deployment,
  "apps/ReplicaSet": replicaSet,
  "apps/StatefulSet": statefulSet,
};

export const rolloutShortfall: Shortfall<KubeObject> = (object) =>
  shortfalls[groupKindOf(object)]?.(object as never);
