import { apiDifferences } from "./api/accepted.ts";
import { kubeletDifferences } from "./kubelet/accepted.ts";

export type Area = "API server" | "Controllers" | "Scheduler" | "Kubelet";

export interface AcceptedDifference {
  area: Area;
  /** Matches the name that the area's test gives to a difference. The API server's rows are matched in api/accepted.ts. */
  matches?: RegExp;
  /** For users, in Markdown: what kubun does differently. */
  difference: string;
  reason: string;
  /** Accepted only against this version of upstream, which kubun cannot run as, or with `--emulated-version`. Such rows are not in the docs. */
  onlyAgainst?: "1.34" | "emulation";
}

const controllers: readonly Omit<AcceptedDifference, "area">[] = [
  {
    difference: "A DaemonSet's status is updated after every change of a node's labels or taints.",
    reason: "Upstream leaves it stale until a pod has to be created or deleted.",
  },
  {
    difference: "A PodDisruptionBudget's `expectedPods` follows the replicas of a workload even if none of its pods changes.",
    reason: "Upstream recounts only when the budget or one of its pods changes.",
  },
  {
    difference: "A pod that ends while it is not ready leaves its Service's Endpoints and EndpointSlices at once.",
    reason: "Upstream reacts to a pod's readiness and not to its phase, so it lists the pod until something else changes.",
  },
  {
    difference:
      "A Job without a `successPolicy` starts its next pod as soon as one succeeds. If another pod fails the Job within a second, the new pod counts as failed too.",
    reason:
      "Upstream collects all changes of pods for a second, which delays every Job. kubun does so only after a pod that may decide the Job's outcome.",
  },
  {
    difference: "A pod that a Job stops itself, as when it is suspended, never matches a `FailJob` rule of its `podFailurePolicy`.",
    reason: "Upstream fails the Job only if it happens to sync between the pod's exit and its removal.",
  },
  {
    difference: "A ResourceQuota's usage includes an object that is created while the quota is recounted.",
    reason: "Upstream counts from a cache that may lack the object, and stays too low until its next full recount, 5 minutes by default.",
  },
  {
    difference: "In 1.38 too, a ResourceQuota counts a pod's CPU and memory limits even if some of its containers have none.",
    reason: "So it is upstream until 1.37. In 1.38, it charges such a pod no limit at all.",
  },
  {
    difference: "A pod named `web-01` does not belong to the StatefulSet `web` in any version.",
    reason: "Before 1.38, upstream takes it for `web-1`.",
  },
  {
    difference:
      "A `Recreate` Deployment with `revisionHistoryLimit: 0` that is paused while its old pods terminate gets pods of the old ReplicaSet again.",
    reason: "Upstream scales that ReplicaSet up too, but then deletes it as unused, judging by a copy from before. That leaves no pods.",
  },
  {
    difference: "The owners of a StatefulSet's PVCs follow its retention policy at once, even while an ordered set waits for a pod.",
    reason:
      "Upstream stops at the first pod that is not ready, so after a change to `Retain` it can still delete that pod's PVCs and later ones.",
  },
  {
    difference: "A StatefulSet that is being deleted in the foreground gets no new ControllerRevision.",
    reason: "Upstream recreates the one that the garbage collector has just deleted.",
  },
  {
    matches: /^ResourceClaim\.metadata\.ownerReferences\.blockOwnerDeletion$/,
    difference: "A ResourceClaim does not block the deletion of its pod.",
    reason: "So it is since 1.35.",
    onlyAgainst: "1.34",
  },
];

const scheduler: readonly Omit<AcceptedDifference, "area">[] = [
  {
    difference: "After a node is cordoned or tainted, the message of an unschedulable pod can show that sooner.",
    reason: "The message changes only when the pod is tried again, and the two schedulers do not retry after exactly the same events.",
  },
  {
    difference: "A pod whose PVC is deleted while it waits for the volume loses its `nominatedNodeName`.",
    reason: "Upstream means to clear it too, but compares with a copy of the pod from before the nomination, and writes nothing.",
  },
];

export const acceptedDifferences: readonly AcceptedDifference[] = [
  ...apiDifferences.map((row) => ({ area: "API server" as const, ...row })),
  ...controllers.map((row) => ({ area: "Controllers" as const, ...row })),
  ...scheduler.map((row) => ({ area: "Scheduler" as const, ...row })),
  ...kubeletDifferences.map((row) => ({ area: "Kubelet" as const, ...row })),
];

/** @param upstreamVersion such as "1.35", or "emulation" */
export const isAccepted = (area: Area, name: string, upstreamVersion: string): boolean =>
  acceptedDifferences.some(
    (row) => row.area === area && (row.onlyAgainst ?? upstreamVersion) === upstreamVersion && row.matches?.test(name),
  );
