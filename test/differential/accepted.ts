import { apiDifferences } from "./api/accepted.ts";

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

/** The name of a difference is "PATH: OURS | UPSTREAM'S", with `undefined` for a value that is absent. */
const kubelet: readonly Omit<AcceptedDifference, "area">[] = [
  {
    matches: /\.annotations\.kubun\.dev\//,
    difference: "Sandboxes and containers have further annotations under `kubun.dev/`.",
    reason: "They hold what upstream keeps in checkpoint files, such as a container's resources and devices.",
  },
  {
    matches: /\.annotations\.kubernetes\.io\/config\.seen: undefined/,
    difference: "Sandboxes lack the annotation `kubernetes.io/config.seen`.",
    reason: "Only upstream's kubelet reads it, for its latency metrics.",
  },
  {
    matches: /\.sidecarPortMappings: .* \| undefined$/,
    difference: "The `hostPort` of a sidecar container is opened.",
    reason: "Upstream's scheduler reserves the port, but its kubelet does not pass it to the runtime.",
  },
  {
    matches: /\.currentResources: "3072,(300000,[\d,]+)" \| "2,\1"$|Statuses\[\w+\]\.resources\.requests\.cpu: 3000000000 \| undefined$/,
    difference:
      "After a resize of the pod's CPU limit, the CPU weight of a container without a CPU request or limit follows the new limit.",
    reason: "Upstream does that when it creates the container, but resets the weight to the minimum when it resizes it.",
  },
  {
    matches:
      /^container\[\w+ [1-9]\]\.(metadata\.attempt: \d \| undefined|annotations\.\S+\.restartCount: "\d" \| "0"|logPath: \S+ \| "\w+\/0\.log")$/,
    difference: "After `RestartAllContainers`, a container's attempt and the name of its log file go on counting.",
    reason: "They stay equal to `restartCount` in the status. Upstream starts them at 0 again, because it has removed the logs.",
  },
  {
    matches: /^status\.initContainerStatuses\[\w+\]\.prunedLastState(\.terminated\.\w+: .+ \| undefined|: undefined \| \{\})$/,
    difference: "An init container that was restarted and has ended again keeps the run before in `lastState`.",
    reason: "Upstream keeps only one ended run of an init container, and loses the state when it removes the other.",
  },
  {
    matches: /\.subPathWithoutImage: undefined/,
    difference: "Only mounts of image volumes have an `imageSubPath`.",
    reason: "Upstream sets it on every mount with a `subPath` if the pod has an image volume. Runtimes ignore it there.",
  },
  {
    matches: /\.hugepageLimits\[\w+\]\.pageSize: undefined/,
    difference: "Containers get no limit of zero for huge page sizes of which the node has no pages.",
    reason: "The limit has no effect, and OCI runtimes refuse it on kernels without the hugetlb controller.",
  },
  {
    matches: /^status\.resources\.limits\.(cpu|memory): undefined|^status\.resources\.limits\.memory: \d+ \| 9223372036854771712/,
    difference: "A running pod's `status.resources` has only the limits that its cgroup enforces.",
    reason: "For a pod without a limit, upstream reports the sum of some containers' limits, or 2^63 bytes on cgroup v1.",
  },
  {
    matches: /\.unified\.memory\.(min|low|high): undefined \| "(0|max)"/,
    difference: "On cgroup v2, `memory.min`, `memory.low` and `memory.high` are not sent with their default values.",
    reason: "A new cgroup has them already.",
  },
  {
    difference: "Resizing a container that is not running also resizes the pod's cgroup, as `status.resources` shows.",
    reason: "A container that starts later must fit in it. Upstream resizes it only for running containers and pod-level resources.",
  },
  {
    difference: "A resize of pod-level resources completes while init containers run.",
    reason: "Upstream reports `PodResizeInProgress` until the pod is initialized.",
  },
  {
    difference: "A pod that has ended shows its allocated resources in `status.resources`.",
    reason: "Upstream shows these or those of its cgroup, depending on timing.",
  },
  {
    difference: "A pod that the kubelet rejected gets no container statuses when it is deleted.",
    reason: "Its containers never existed.",
  },
];

export const acceptedDifferences: readonly AcceptedDifference[] = [
  ...apiDifferences.map((row) => ({ area: "API server" as const, ...row })),
  ...controllers.map((row) => ({ area: "Controllers" as const, ...row })),
  ...scheduler.map((row) => ({ area: "Scheduler" as const, ...row })),
  ...kubelet.map((row) => ({ area: "Kubelet" as const, ...row })),
];

/** @param upstreamVersion such as "1.35", or "emulation" */
export const isAccepted = (area: Area, name: string, upstreamVersion: string): boolean =>
  acceptedDifferences.some(
    (row) => row.area === area && (row.onlyAgainst ?? upstreamVersion) === upstreamVersion && row.matches?.test(name),
  );
