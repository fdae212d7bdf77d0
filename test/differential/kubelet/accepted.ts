// The differences from upstream's kubelet that the test accepts.
import type { Row } from "../row.ts";

/** The name of a difference is "PATH: OURS | UPSTREAM'S", with `undefined` for a value that is absent. */
export const kubeletDifferences: readonly (Row & { matches?: RegExp })[] = [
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

export const isAccepted = (name: string, version: string): boolean =>
  kubeletDifferences.some((row) => (row.onlyAgainst ?? version) === version && row.matches?.test(name));
