// The quota evaluator for pods (k8s.io/kubernetes/pkg/quota/v1/evaluator/core/pods.go).
import type * as core from "../../gen/core/v1.ts";
import { DEVICE_CLASS_PREFIX } from "../extended-resources.ts";
import { isTerminal } from "../pods.ts";
import { qosClass } from "../qos.ts";
import {
  isNativeResource,
  isPodLevelResource,
  type Quantities,
  usageDuringResize,
} from "../resources.ts";
import { type Evaluator, quantityOne } from "./evaluator.ts";
import { matchesScopeSelector } from "./scope.ts";

const computeResources = ["cpu", "memory", "ephemeral-storage"];
const names = new Set([
  "count/pods",
  "pods",
  ...computeResources.flatMap((name) => [name, `requests.${name}`, `limits.${name}`]),
]);
/**
 * A quota on one of these requires every container to specify it. Upstream does not extend this
 * legacy list.
 */
const mustBeSpecified = new Set(
  ["cpu", "memory"].flatMap((name) => [name, `requests.${name}`, `limits.${name}`]),
);

const hasDeadline = ({ spec }: core.Pod) => (spec.activeDeadlineSeconds ?? -1) >= 0;

const hasCrossNamespaceAffinity = ({ spec: { affinity } }: core.Pod) =>
  [affinity?.podAffinity, affinity?.podAntiAffinity].some((a) =>
    [
      ...(a?.requiredDuringSchedulingIgnoredDuringExecution ?? []),
      ...(a?.preferredDuringSchedulingIgnoredDuringExecution ?? []).map((w) => w.podAffinityTerm),
    ].some((term) => term.namespaces?.length || term.namespaceSelector),
  );

/** A pod is not charged if it is terminal, or past its deletion grace period, as on a lost node. */
function isCharged(pod: core.Pod, now: number): boolean {
  const { deletionTimestamp, deletionGracePeriodSeconds } = pod.metadata;
  if (isTerminal(pod)) return false;
  return (
    !deletionTimestamp ||
    deletionGracePeriodSeconds === undefined ||
    now <= Date.parse(deletionTimestamp) + deletionGracePeriodSeconds * 1000
  );
}

function computeUsage(requests: Quantities, limits: Quantities): Quantities {
  const usage: Quantities = new Map([["pods", quantityOne]]);
  for (const [name, request] of requests) {
    if (computeResources.includes(name) || name.startsWith("hugepages-"))
      usage.set(name, request).set(`requests.${name}`, request);
    else if (!isNativeResource(name) || name.startsWith(DEVICE_CLASS_PREFIX))
      usage.set(`requests.${name}`, request);
  }
  for (const name of computeResources)
    if (limits.has(name)) usage.set(`limits.${name}`, limits.get(name)!);
  return usage;
}

export const pods: Evaluator<core.Pod> = {
  matchesResourceName: (name) =>
    names.has(name) ||
    /^(requests\.)?hugepages-/.test(name) ||
    (name.startsWith("requests.") &&
      (!isNativeResource(name) || name.startsWith(`requests.${DEVICE_CLASS_PREFIX}`))),
  usage(pod, now) {
    const { requests, limits } = usageDuringResize(pod);
    return new Map([
      ["count/pods", quantityOne],
      ...(isCharged(pod, now) ? computeUsage(requests, limits) : []),
    ]);
  },
  matchesScope(scope, pod) {
    switch (scope.scopeName) {
      case "Terminating":
        return hasDeadline(pod);
      case "NotTerminating":
        return !hasDeadline(pod);
      case "BestEffort":
        return qosClass(pod.spec) === "BestEffort";
      case "NotBestEffort":
        return qosClass(pod.spec) !== "BestEffort";
      case "PriorityClass":
        return matchesScopeSelector(scope, pod.spec.priorityClassName);
      case "CrossNamespacePodAffinity":
        return hasCrossNamespaceAffinity(pod);
      default:
        return false;
    }
  },
  mayIncreaseUsage: (next, old, subresource) =>
    subresource === "resize" || (!subresource && hasDeadline(next) !== hasDeadline(old)),
  checkConstraints(limited, { spec }) {
    if (
      Object.keys({ ...spec.resources?.requests, ...spec.resources?.limits }).some(
        isPodLevelResource,
      )
    )
      return undefined;
    const containers = [...spec.containers, ...(spec.initContainers ?? [])];
    const required = limited
      .filter((name) => mustBeSpecified.has(name))
      .sort()
      .flatMap((name) => {
        const [field, resource] = name.startsWith("limits.")
          ? (["limits", name.slice(7)] as const)
          : (["requests", name.replace("requests.", "")] as const);
        const lacking = containers
          .filter(({ resources }) => resources?.[field]?.[resource] === undefined)
          .map((c) => c.name);
        return lacking.length > 0 ? [`${name} for: ${lacking.sort().join(",")}`] : [];
      });
    return required.length > 0 ? `must specify ${required.join("; ")}` : undefined;
  },
};
