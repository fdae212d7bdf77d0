// The conditions of a terminating namespace (k8s.io/kubernetes/pkg/controller/namespace/deletion).
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { timestamp } from "../../api/rules/time.ts";

/** The result of one attempt to delete a namespace's contents. */
export interface DeletionResult {
  discoveryFailures: string[];
  deletionFailures: string[];
  /** The number of remaining objects by resource, such as "pods." or "deployments.apps". */
  remaining: Map<string, number>;
  /** The number of remaining objects by finalizer. */
  finalizers: Map<string, number>;
}

type Condition = coreV1.NamespaceCondition;

const describeStale = (groupVersion: string): string =>
  `${groupVersion}: stale GroupVersion discovery: ${groupVersion}`;

const conditionTypes = [
  {
    type: "NamespaceDeletionDiscoveryFailure",
    bad: "DiscoveryFailed",
    good: ["ResourcesDiscovered", "All resources successfully discovered"],
    message: (s: DeletionResult) =>
      s.discoveryFailures.length > 0
        ? `Discovery failed for some groups, ${s.discoveryFailures.length} failing: unable to retrieve the complete list of server APIs: ${s.discoveryFailures.toSorted().map(describeStale).join(", ")}`
        : undefined,
  },
  {
    type: "NamespaceDeletionGroupVersionParsingFailure",
    bad: "GroupVersionParsingFailed",
    good: ["ParsedGroupVersions", "All legacy kube types successfully parsed"],
    message: () => undefined,
  },
  {
    type: "NamespaceDeletionContentFailure",
    bad: "ContentDeletionFailed",
    good: ["ContentDeleted", "All content successfully deleted, may be waiting on finalization"],
    message: (s: DeletionResult) =>
      s.deletionFailures.length > 0
        ? `Failed to delete all resource types, ${s.deletionFailures.length} remaining: ${[...s.deletionFailures].sort().join(", ")}`
        : undefined,
  },
  {
    type: "NamespaceContentRemaining",
    bad: "SomeResourcesRemain",
    good: ["ContentRemoved", "All content successfully removed"],
    message: (s: DeletionResult) =>
      s.remaining.size > 0
        ? `Some resources are remaining: ${list(s.remaining, (k, n) => `${k} has ${n} resource instances`)}`
        : undefined,
  },
  {
    type: "NamespaceFinalizersRemaining",
    bad: "SomeFinalizersRemain",
    good: ["ContentHasNoFinalizers", "All content-preserving finalizers finished"],
    message: (s: DeletionResult) =>
      s.finalizers.size > 0
        ? `Some content in the namespace has finalizers remaining: ${list(s.finalizers, (k, n) => `${k} in ${n} resource instances`)}`
        : undefined,
  },
] as const;

function list(entries: Map<string, number>, text: (key: string, n: number) => string): string {
  return [...entries]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([k, n]) => text(k, n))
    .join(", ");
}

/** The namespace's conditions after a deletion attempt; the same array when nothing changes. */
export function nextConditions(
  current: readonly Condition[] | undefined,
  result: DeletionResult,
  now: number,
): readonly Condition[] {
  let changed = false;
  const conditions = [...(current ?? [])];
  for (const conditionType of conditionTypes) {
    const message = conditionType.message(result);
    const index = conditions.findIndex((c) => c.type === conditionType.type);
    const next: Condition = {
      type: conditionType.type,
      status: message === undefined ? "False" : "True",
      lastTransitionTime: timestamp(now),
      reason: message === undefined ? conditionType.good[0] : conditionType.bad,
      message: message ?? conditionType.good[1],
    };
    const before = conditions[index];
    if (
      before &&
      before.status === next.status &&
      before.reason === next.reason &&
      before.message === next.message
    )
      continue;
    if (before && before.status === next.status)
      next.lastTransitionTime = before.lastTransitionTime;
    if (before) conditions[index] = next;
    else conditions.push(next);
    changed = true;
  }
  return changed || !current ? conditions : current;
}
