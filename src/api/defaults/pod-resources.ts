// Defaults of pod-level resources (KEP-2837).
import type { FeatureGates } from "../features/gates.ts";
import type * as core from "../gen/core/v1.ts";
import { formatQuantity, parseQuantity, type Quantity } from "../quantity.ts";
import { allContainers } from "../rules/pods.ts";
import {
  containerLimits,
  containerRequests,
  isPodLevelResource,
  quantities,
} from "../rules/resources.ts";

/** Adds the pod-level requests or limits that are not set yet. */
function fill(
  to: core.ResourceRequirements,
  part: "limits" | "requests",
  from: Iterable<readonly [name: string, quantity: Quantity]>,
): void {
  for (const [name, quantity] of from)
    if (isPodLevelResource(name) && to[part]?.[name] === undefined)
      to[part] = { ...to[part], [name]: formatQuantity(quantity) };
}

const isHugePages = (name: string) => name.startsWith("hugepages-");

/**
 * If a pod has pod-level resources, its requests default to its containers' total, or else to its
 * limits.
 */
export function defaultPodResources(
  spec: core.PodSpec,
  gates: Pick<FeatureGates, "enabled">,
): void {
  if (
    !gates.enabled("PodLevelResources") ||
    Object.keys({ ...spec.resources?.limits, ...spec.resources?.requests }).length === 0
  )
    return;
  const podLevel = { ...spec.resources };
  spec.resources = podLevel;
  const hasDefaultingFix = gates.enabled("PodLevelResourcesFixDefaulting");
  const limits = [...containerLimits(spec)];
  fill(
    podLevel,
    "limits",
    limits.filter(([name]) => isHugePages(name) && podLevel.requests?.[name] === undefined),
  );
  if (!hasDefaultingFix && Object.keys(podLevel.limits ?? {}).length === 0) return;
  fill(
    podLevel,
    "requests",
    [...containerRequests(spec)].filter(([name]) => !isHugePages(name)),
  );
  fill(podLevel, "requests", quantities(podLevel.limits));
  if (!hasDefaultingFix) return;
  // If every container has a limit for a resource, the pod-level limit defaults to their total, or
  // to the pod's request if that is higher.
  const containers = allContainers(spec);
  for (const [name, sum] of limits) {
    const request = podLevel.requests?.[name];
    if (
      request === undefined ||
      !containers.every((c) => c.resources?.limits?.[name] !== undefined)
    )
      continue;
    const requested = parseQuantity(request);
    fill(podLevel, "limits", [[name, requested.nano > sum.nano ? requested : sum]]);
  }
}
