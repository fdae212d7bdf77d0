// The differences from upstream's controllers and scheduler that the test accepts.

import type * as appsV1 from "../../../src/api/gen/apps/v1.ts";
import type { KubeObject } from "../../../src/api/object.ts";
import type { Difference } from "../findings.ts";
import { comparedVersions, type Row } from "../row.ts";
import type { Side } from "./side.ts";

interface Pattern {
  kind: string;
  /** Without list indexes. Empty for the list of the kind's objects. */
  field: RegExp;
  /** The values as JSON, or "absent". */
  ours: RegExp;
  upstream: RegExp;
  /** What must hold in upstream's cluster. */
  when?(side: Side, difference: Difference): boolean;
  /** The clusters would go on from different states, so the scenario ends. */
  isFinal?: true;
  /** The paths of the differences that follow from it. */
  follows?: RegExp;
}

const ABSENT = /^absent$/;
const UNSCHEDULABLE = /^"0\/N nodes are available/;
const MESSAGE = /^status\.conditions\.message$/;
const CLAIM_IS_GOING =
  /^"0\/N nodes are available: persistentvolumeclaim \S+ (not found|is being deleted)/;
const OWNERS = /^absent$|^"(web(-\d+)?|Pod|StatefulSet|(apps\/)?v1)"$|"kind":"(Pod|StatefulSet)"/;

const isPausedWithoutHistory = (side: Side): boolean =>
  ((side.snapshot().Deployment ?? []) as appsV1.Deployment[]).some(
    ({ spec }) => spec.paused && spec.revisionHistoryLimit === 0,
  );

/**
 * Whether both messages are about one PVC that is gone. Each scheduler's retry races with the
 * removal of its finalizer.
 */
function namesDeletedClaim(side: Side, { ours, upstream }: Difference): boolean {
  const [a, b] = [ours, upstream].map((message) =>
    `${message}`.replace("is being deleted", "not found"),
  );
  const claims = (side.snapshot().PersistentVolumeClaim ?? []) as KubeObject[];
  return a === b && !claims.some(({ metadata }) => a!.includes(`"${metadata.name}"`));
}

const controllerDifferences: readonly Row<Pattern>[] = [
  {
    difference:
      "In 1.37, a `NoExecute` device taint evicts a pod that uses the device as an extended resource.",
    reason: "Upstream fixed this after 1.37.0 (kubernetes#142289).",
  },
  {
    difference: "A DaemonSet's status is updated after every change of a node's labels or taints.",
    reason: "Upstream leaves it stale until a pod has to be created or deleted.",
  },
  {
    difference:
      "A PodDisruptionBudget's `expectedPods` follows the replicas of a workload even if none of its pods changes.",
    reason: "Upstream recounts only when the budget or one of its pods changes.",
  },
  {
    difference:
      "A pod that ends while it is not ready leaves its Service's Endpoints and EndpointSlices at once.",
    reason:
      "Upstream reacts to a pod's readiness and not to its phase, so it lists the pod until something else changes.",
  },
  {
    difference:
      "A `Recreate` rollout continues when the last running old pod is deleted, even if a finished one is left.",
    reason:
      "Upstream then syncs only if no pod at all is left, so the Deployment stays without pods until something else changes.",
  },
  {
    difference: "An EndpointSlice lists its ports in the Service's order.",
    reason: "Upstream sorts them by a hash. Readers find a port by its name.",
  },
  {
    difference:
      "A pod that a Job stops itself, as when it is suspended, never matches a `FailJob` rule of its `podFailurePolicy`.",
    reason:
      "Upstream fails the Job only if it happens to sync between the pod's exit and its removal.",
  },
  {
    difference:
      "A ResourceQuota's usage includes an object that is created while the quota is recounted.",
    reason:
      "Upstream counts from a cache that may lack the object, and stays too low until its next full recount, 5 minutes by default.",
  },
  {
    difference:
      "In 1.38 too, a ResourceQuota counts a pod's CPU and memory limits even if some of its containers have none.",
    reason: "So it is upstream until 1.37. In 1.38, it charges such a pod no limit at all.",
  },
  {
    difference: "A pod named `web-01` does not belong to the StatefulSet `web` in any version.",
    reason: "Before 1.38, upstream takes it for `web-1`.",
  },
  {
    accepts: [
      {
        kind: "ReplicaSet",
        field: /^$/,
        ours: /"spec":\{"replicas":[1-9]/,
        upstream: ABSENT,
        when: isPausedWithoutHistory,
        isFinal: true,
        follows: /^(Pod|deletedPods|Deployment|Endpoint|ResourceQuota)/,
      },
    ],
    difference:
      "A `Recreate` Deployment with `revisionHistoryLimit: 0` that is paused while its old pods terminate gets pods of the old ReplicaSet again.",
    reason:
      "Upstream scales that ReplicaSet up too, but then deletes it as unused, judging by a copy from before. That leaves no pods.",
  },
  {
    accepts: [
      {
        kind: "PersistentVolumeClaim",
        field: /^metadata\.ownerReferences/,
        ours: OWNERS,
        upstream: OWNERS,
        when: (side) => side.hasWaitingStatefulSet,
        isFinal: true,
      },
    ],
    difference:
      "The owners of a StatefulSet's PVCs follow its retention policy at once, even while an ordered set waits for a pod.",
    reason:
      "Upstream stops at the first pod that is not ready, so after a change to `Retain` it can still delete that pod's PVCs and later ones.",
  },
  {
    difference:
      "A StatefulSet that is being deleted in the foreground gets no new ControllerRevision.",
    reason: "Upstream recreates the one that the garbage collector has just deleted.",
  },
];

const schedulerDifferences: readonly Row<Pattern>[] = [
  {
    accepts: [
      {
        kind: "Pod",
        field: MESSAGE,
        ours: UNSCHEDULABLE,
        upstream: UNSCHEDULABLE,
        when: (side, { upstream }) => side.predatesNodeChange(upstream),
        isFinal: true,
      },
      {
        kind: "Pod",
        field: MESSAGE,
        ours: CLAIM_IS_GOING,
        upstream: CLAIM_IS_GOING,
        when: namesDeletedClaim,
      },
    ],
    difference:
      "After a node is cordoned or tainted, or a PVC is deleted, the message of an unschedulable pod can show that sooner.",
    reason:
      "The message changes only when the pod is tried again, and the two schedulers do not retry after exactly the same events.",
  },
  {
    accepts: [
      {
        kind: "Pod",
        field: MESSAGE,
        ours: /persistentvolumeclaim \S+ not found/,
        upstream: ABSENT,
        isFinal: true,
        follows: /^Pod\.status\.nominatedNodeName$/,
      },
    ],
    difference:
      "A pod whose PVC is deleted while it waits for the volume loses its `nominatedNodeName`.",
    reason:
      "Upstream means to clear it too, but compares with a copy of the pod from before the nomination, and writes nothing.",
  },
  {
    accepts: [
      {
        kind: "Pod",
        field: /^spec\.nodeName$/,
        ours: /node\d+"$/,
        upstream: ABSENT,
        when: (side, { ours }) => side.nodesFreedOfAntiAffinity.has(String(ours)),
        isFinal: true,
        follows: /^Pod\.status\./,
      },
    ],
    difference:
      "A pod is scheduled as soon as the pod whose anti-affinity kept it off a node is deleted, in every version.",
    reason: "Upstream 1.34 waits for its periodic retry, after 5 minutes. 1.36 does not.",
  },
];

/** The pattern that accepts a difference, if any. @param side upstream's */
export function patternFor(
  difference: Difference,
  side: Side,
  version: string,
): Pattern | undefined {
  const [kind, ...field] = difference.path.split(".");
  const text = (value: unknown): string => JSON.stringify(value) ?? "absent";
  return [...controllerDifferences, ...schedulerDifferences]
    .flatMap(({ accepts = [] }) => (comparedVersions.includes(version) ? accepts : []))
    .find(
      (pattern) =>
        pattern.kind === kind &&
        pattern.field.test(field.join(".")) &&
        pattern.ours.test(text(difference.ours)) &&
        pattern.upstream.test(text(difference.upstream)) &&
        pattern.when?.(side, difference) !== false,
    );
}

interface ScriptPattern {
  script: RegExp;
  /** Such as "Pod/web.status.phase", or "Event/FailedCreate". */
  path: RegExp;
  /** Upstream's value as JSON. */
  upstream?: RegExp;
}

const scriptDifferences: readonly Row<ScriptPattern>[] = [
  {
    difference:
      "Volumes are also attached to a node without the annotation `volumes.kubernetes.io/controller-managed-attach-detach`.",
    reason: "A simulated node has no kubelet to set it.",
  },
  {
    difference: "A node keeps the `not-ready` taint of its registration until its first status.",
    reason: "Upstream removes it at once, so that pods can be bound to a node that never starts.",
  },
  {
    difference: "While a terminating namespace waits for its pods, its conditions say so.",
    reason: "Upstream reports that all content is removed.",
  },
  {
    accepts: [{ script: /^subsets overlap$/, path: /\.metadata\.generateName$/ }],
    difference: "A mirrored EndpointSlice keeps its `generateName` when it gets other ports.",
    reason: "Upstream drops it when it reuses the slice.",
  },
  {
    accepts: [{ script: /^a pod has a claim template$/, path: /^Pod\/web\.managers$/ }],
    difference:
      "The field manager of a pod's `resourceClaimStatuses` is `kube-controller-manager`.",
    reason: "They are patched. Upstream applies them as `ResourceClaimController`.",
  },
  {
    accepts: [{ script: /^a Service$/, path: /^Event\/FailedToCreateEndpoint$/ }],
    difference: "Endpoints that cannot be created have an Event in their namespace.",
    reason: "It tells why the Service has none. Upstream 1.34 records no Event there.",
  },
  {
    accepts: [{ script: /^approved requests/, path: /-4\.status\.certificate\.subject$/ }],
    difference: "In an issued certificate, each organization is a part of the subject of its own.",
    reason: "Upstream puts them into one part with several values. The groups are the same.",
  },
  {
    accepts: [
      { script: /^memory is requested by no container$/, path: /^Event\/FailedGetResourceMetric$/ },
    ],
    difference: "If several pods lack a request, an autoscaler's Event always names the first.",
    reason: "Upstream names one at random.",
  },
  {
    accepts: [
      {
        script: /^roles are aggregated$/,
        path: /^ClusterRole\/SCOPE\.managers$/,
        upstream: /^"test Update "$/,
      },
    ],
    difference: "The aggregation controller also owns an empty list of rules.",
    reason: "Upstream applies no field then, which leaves the rules that another manager owns.",
  },
  {
    accepts: [
      {
        script: /^a Deployment$/,
        path: /^Event\/ReplicaSetCreateError$|^Deployment\/web\.status\.conditions\.message$/,
      },
    ],
    difference: "A pod template's hash differs from upstream's.",
    reason: "Upstream hashes a dump of its Go structures.",
  },
  {
    accepts: [
      {
        script: /^an Object metric (per pod )?is missing$/,
        path: /^Event\/Failed\w+$|\.status\.conditions\.message$/,
        upstream: /unable to get metric requests: Service on /,
      },
    ],
    difference: "The error for a missing Object metric has 1.37's words in every version.",
    reason: "Upstream's earlier message has its values in the wrong places.",
  },
];

export const isAcceptedInScript = (name: string, found: Difference, version: string): boolean =>
  comparedVersions.includes(version) &&
  scriptDifferences
    .flatMap(({ accepts = [] }) => accepts)
    .some(
      ({ script, path, upstream }) =>
        script.test(name) &&
        path.test(found.path) &&
        upstream?.test(JSON.stringify(found.upstream)) !== false,
    );
