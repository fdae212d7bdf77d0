// The differences from upstream's kubelet that the test accepts.
import { minorOf } from "../../../src/api/version.ts";
import type { Difference } from "../findings.ts";
import type { Row } from "../row.ts";

/** What an accepted difference can depend on. */
export interface Circumstances {
  /** Upstream's, such as "1.35". */
  version: string;
  hasEnded: boolean;
  canRestartAll: boolean;
  resizedStoppedContainer: boolean;
  resizedWhileInitializing: boolean;
}

const ABSENT = "<absent>";
const PRESENT = "<present>";
/** One of these two, or the value as `observe` writes it. */
type Outcome = string;

interface Pattern {
  /** A path of `observe`, in which `*` stands for one name. */
  field: string;
  ours: Outcome;
  upstream: Outcome;
  /** The first version of upstream that it holds for. */
  since: string;
  when?: Exclude<keyof Circumstances, "version">;
}

const differ = (
  fields: readonly string[],
  ours: Outcome,
  upstream: Outcome,
  since: string,
  when?: Pattern["when"],
): Pattern[] => fields.map((field) => ({ field, ours, upstream, since, when }));

const UNIFIED = "container[*].linux.resources.unified";
const podResources = ["status.resources.*.*", "status.resources.*.example.com/*"];

const kubeletDifferences: readonly Row<Pattern>[] = [
  {
    accepts: differ(["*[*].annotations.kubun.dev/*"], PRESENT, ABSENT, "1.33"),
    difference: "Sandboxes and containers have further annotations under `kubun.dev/`.",
    reason:
      "They hold what upstream keeps in checkpoint files, such as a container's resources and devices.",
  },
  {
    accepts: differ(["sandbox[*].sidecarPortMappings"], PRESENT, ABSENT, "1.33"),
    difference: "The `hostPort` of a sidecar container is opened.",
    reason:
      "Upstream's scheduler reserves the port, but its kubelet does not pass it to the runtime.",
  },
  {
    accepts: [
      ...differ(["container[*].currentResources.cpuShares"], "3072", "2", "1.36"),
      ...differ(["status.*[*].resources.requests.cpu"], "3000000000", ABSENT, "1.36"),
    ],
    difference:
      "After a resize of the pod's CPU limit, the CPU weight of a container without a CPU request or limit follows the new limit.",
    reason:
      "Upstream does that when it creates the container, but resets the weight to the minimum when it resizes it.",
  },
  {
    accepts: [
      ...differ(["container[*].metadata.attempt"], PRESENT, ABSENT, "1.36", "canRestartAll"),
      ...differ(
        ["container[*].annotations.io.kubernetes.container.restartCount"],
        PRESENT,
        '"0"',
        "1.36",
        "canRestartAll",
      ),
      ...differ(["container[*].logPath.file"], PRESENT, '"0.log"', "1.36", "canRestartAll"),
    ],
    difference:
      "After `RestartAllContainers`, a container's attempt and the name of its log file go on counting.",
    reason:
      "They stay equal to `restartCount` in the status. Upstream starts them at 0 again, because it has removed the logs.",
  },
  {
    accepts: [
      ...differ(["status.*[*].prunedLastState.terminated.*"], PRESENT, ABSENT, "1.33"),
      ...differ(["status.*[*].prunedLastState"], ABSENT, "{}", "1.33"),
    ],
    difference:
      "A container that was restarted and has ended again keeps the run before in `lastState`.",
    reason:
      "Upstream keeps only one ended run of a container, and can lose the state when it removes the other.",
  },
  {
    accepts: differ(["container[*].mounts[*].subPathWithoutImage"], ABSENT, PRESENT, "1.35"),
    difference: "Only mounts of image volumes have an `imageSubPath`.",
    reason:
      "Upstream sets it on every mount with a `subPath` if the pod has an image volume. Runtimes ignore it there.",
  },
  {
    accepts: differ(
      ["container[*].linux.resources.hugepageLimits[*].pageSize"],
      ABSENT,
      PRESENT,
      "1.33",
    ),
    difference:
      "Containers get no limit of zero for huge page sizes of which the node has no pages.",
    reason:
      "The limit has no effect, and OCI runtimes refuse it on kernels without the hugetlb controller.",
  },
  {
    accepts: [
      ...differ(
        ["status.resources.limits.cpu", "status.resources.limits.memory"],
        ABSENT,
        PRESENT,
        "1.36",
      ),
      ...differ(
        ["status.resources.limits.memory"],
        PRESENT,
        "9223372036854771712000000000",
        "1.36",
      ),
    ],
    difference: "A running pod's `status.resources` has only the limits that its cgroup enforces.",
    reason:
      "For a pod without a limit, upstream reports the sum of some containers' limits, or 2^63 bytes on cgroup v1.",
  },
  {
    accepts: [
      ...differ([`${UNIFIED}.memory.min`, `${UNIFIED}.memory.low`], ABSENT, '"0"', "1.36"),
      ...differ([`${UNIFIED}.memory.high`], ABSENT, '"max"', "1.36"),
    ],
    difference:
      "On cgroup v2, `memory.min`, `memory.low` and `memory.high` are not sent with their default values.",
    reason: "A new cgroup has them already.",
  },
  {
    accepts: differ(podResources, PRESENT, PRESENT, "1.36", "resizedStoppedContainer"),
    difference:
      "Resizing a container that is not running also resizes the pod's cgroup, as `status.resources` shows.",
    reason:
      "A container that starts later must fit in it. Upstream resizes it only for running containers and pod-level resources.",
  },
  {
    accepts: differ(
      ["status.conditions[PodResizeInProgress].*"],
      ABSENT,
      PRESENT,
      "1.36",
      "resizedWhileInitializing",
    ),
    difference: "A resize of pod-level resources completes while init containers run.",
    reason: "Upstream reports `PodResizeInProgress` until the pod is initialized.",
  },
  {
    accepts: [
      ...differ(podResources, PRESENT, PRESENT, "1.36", "hasEnded"),
      ...differ(podResources, PRESENT, ABSENT, "1.36", "hasEnded"),
      ...differ(podResources, ABSENT, PRESENT, "1.36", "hasEnded"),
    ],
    difference: "A pod that has ended shows its allocated resources in `status.resources`.",
    reason: "Upstream shows these or those of its cgroup, depending on timing.",
  },
  {
    difference: "A pod that the kubelet rejected gets no container statuses when it is deleted.",
    reason: "Its containers never existed.",
  },
  {
    difference:
      "After a reboot or a restart of the kubelet, a container waits for its device plugin to register, and gets other devices if its own are gone.",
    reason:
      "Upstream fails the pod with `UnexpectedAdmissionError` unless the container is still in its first run.",
  },
  {
    difference:
      "A CSI volume is published read-only if its PersistentVolume has `csi.readOnly`, even for a pod that asks to write.",
    reason: "Upstream passes that field only when it attaches the volume.",
  },
  {
    accepts: differ(["status.podIP", "status.podIPs"], PRESENT, ABSENT, "1.33", "hasEnded"),
    difference: "A pod that has ended keeps its IP in the status over a restart of the kubelet.",
    reason: "Upstream means to keep it too, but holds it only in memory.",
  },
  {
    difference:
      "After a reboot, a pod's old sandbox is stopped before its volumes are mounted again.",
    reason: "That releases its IP while the pod waits for a CSI driver. Upstream mounts first.",
  },
  {
    difference: "A new pod's images are pulled while its sandbox is created.",
    reason: "The pod starts sooner. Upstream pulls them afterwards.",
  },
];

const isField = (field: string, path: string): boolean =>
  new RegExp(
    `^${field
      .replace(/[.[\]]/g, "\\$&")
      .replaceAll("[*", "[[^\\]]+")
      .replaceAll("*", "[^.]+")}$`,
  ).test(path);

const isOutcome = (outcome: Outcome, value: unknown): boolean =>
  outcome === value || outcome === (value === undefined ? ABSENT : PRESENT);

export const isAccepted = (found: Difference, circumstances: Circumstances): boolean =>
  kubeletDifferences
    .flatMap(({ accepts = [] }) => accepts)
    .some(
      ({ field, ours, upstream, since, when }) =>
        minorOf(circumstances.version) >= minorOf(since) &&
        (!when || circumstances[when]) &&
        isOutcome(ours, found.ours) &&
        isOutcome(upstream, found.upstream) &&
        isField(field, found.path),
    );
