// Whether an object has reached the state that `kubectl rollout status` or `kubectl wait` awaits.
import type * as apps from "../../api/gen/apps/v1.ts";
import type * as batch from "../../api/gen/batch/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { condition, isReady } from "../../api/rules/conditions.ts";
import { CRD, groupOf, isHelmHook } from "../model/manifest.ts";

/** Says what is still missing, or nothing if the object is ready. */
type Shortfall<T> = (object: T) => string | undefined;

const count = (actual: number | undefined, wanted: number, state: string): string | undefined =>
  (actual ?? 0) < wanted ? `${actual ?? 0} of ${wanted} pods are ${state}` : undefined;

const deployment: Shortfall<apps.Deployment> = ({
  spec: { paused, replicas = 1 },
  status = {},
}) => {
  if (paused) return undefined;
  const old = (status.replicas ?? 0) - (status.updatedReplicas ?? 0);
  if (old > 0) return `the rollout does not end: ${old} of ${status.replicas} pods are still old`;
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

const job: Shortfall<batch.Job> = (object) => {
  const { suspend, parallelism, managedBy = "kubernetes.io/job-controller" } = object.spec;
  const isIdle = suspend || parallelism === 0 || managedBy !== "kubernetes.io/job-controller";
  if (isIdle && !isHelmHook(object)) return undefined;
  return condition(object, "Complete")?.status === "True" ? undefined : "the Job does not complete";
};

const pod: Shortfall<core.Pod> = (object) => {
  if (object.status?.phase === "Succeeded") return undefined;
  if (isHelmHook(object)) return "the pod does not complete";
  return isReady(object) ? undefined : "the pod does not become ready";
};

const crd: Shortfall<core.Pod> = (object) =>
  condition(object, "Established")?.status === "True"
    ? undefined
    : `the CRD is not established: ${condition(object, "NamesAccepted")?.message}`;

const shortfalls: Readonly<Record<string, Shortfall<never>>> = {
  "/Pod": pod,
  "/ReplicationController": replicaSet,
  "apps/DaemonSet": daemonSet,
  "apps/Deployment": deployment,
  "apps/ReplicaSet": replicaSet,
  "apps/StatefulSet": statefulSet,
  "batch/Job": job,
  [CRD]: crd,
};

export const shortfallOf: Shortfall<KubeObject> = (object) =>
  shortfalls[`${groupOf(object)}/${object.kind}`]?.(object as never);
