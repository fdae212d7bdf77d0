// The objects of a cluster from which a step is judged.
import type * as apps from "../../api/gen/apps/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type * as discovery from "../../api/gen/discovery/v1.ts";
import type * as policy from "../../api/gen/policy/v1.ts";
import type * as storage from "../../api/gen/storage/v1.ts";
import type { KubeObject } from "../../api/object.ts";

export interface ClusterState {
  /** The objects that were written from the input, as the cluster has them now. */
  readonly objects: readonly KubeObject[];
  readonly pods: readonly core.Pod[];
  readonly replicaSets: readonly apps.ReplicaSet[];
  readonly daemonSets: readonly apps.DaemonSet[];
  readonly events: readonly core.Event[];
  readonly nodes: readonly core.Node[];
  readonly claims: readonly core.PersistentVolumeClaim[];
  readonly volumes: readonly core.PersistentVolume[];
  readonly storageClasses: readonly storage.StorageClass[];
  readonly slices: readonly discovery.EndpointSlice[];
  readonly budgets: readonly policy.PodDisruptionBudget[];
}
