// Explains to a user why a claim cannot be allocated on a node.
import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import { untoleratedTaints } from "../../api/rules/device-taints.ts";
import type { AllocatorContext } from "./allocator.ts";
import type { Candidate } from "./model.ts";

type Request = resource.ExactDeviceRequest | resource.DeviceSubRequest;

const formatCount = (n: number, what: string) => (n === 0 ? [] : [`${n} ${what}`]);

/**
 * Names the first request that fails by itself, or reports that the requests fail only together.
 */
export function explainAllocationFailure(
  node: core.Node,
  claims: readonly resource.ResourceClaim[],
  context: AllocatorContext,
): string {
  const pools = context.pools.forNode(node);
  const all = pools.flatMap((p) => p.candidates);
  const unusable = pools
    .filter((p) => p.unusableReason)
    .map((p) => `pool ${p.id} is ${p.unusableReason}`);
  const available = `${all.length === 0 ? "no devices are" : all.length === 1 ? "1 device is" : `${all.length} devices are`} here`;
  for (const claim of claims)
    for (const { name, exactly, firstAvailable = [] } of claim.spec.devices?.requests ?? []) {
      const choices = exactly ? [exactly] : firstAvailable;
      const reasons = choices.map((c) => explainRequest(c, all, `${claim.metadata.name}`, context));
      if (reasons.includes(undefined)) continue;
      const reason = [...new Set(reasons)].join("; or ");
      return `request ${name} of claim ${claim.metadata.name} ${reason} (${[available, ...unusable].join(", ")})`;
    }
  const constraintsHint = claims.some((c) => c.spec.devices?.constraints?.length)
    ? ", or not with what their constraints want"
    : "";
  return `each request could be fulfilled, but not all of them at once${constraintsHint} (${available})`;
}

/** Returns undefined if there are enough devices for this request alone. */
function explainRequest(
  request: Request,
  all: readonly Candidate[],
  claim: string,
  { getDeviceClass, selectors, allocatedState, features }: AllocatorContext,
) {
  const { deviceClassName, count = 1, allocationMode, tolerations } = request;
  const isAdmin = "adminAccess" in request && request.adminAccess;
  const excluded = { class: 0, selector: 0, taken: 0, tainted: 0 };
  let usable = 0;
  for (const candidate of all) {
    if (
      !selectors.match(
        getDeviceClass(deviceClassName)?.spec.selectors,
        candidate,
        `class ${deviceClassName}`,
      )
    )
      excluded.class++;
    else if (!selectors.match(request.selectors, candidate, `claim ${claim}`)) excluded.selector++;
    else if (!isAdmin && allocatedState.isExclusivelyAllocated(candidate.id)) excluded.taken++;
    else if (features.taints && untoleratedTaints(tolerations, candidate.device.taints).length > 0)
      excluded.tainted++;
    else usable++;
  }
  const required =
    allocationMode === "All" ? Math.max(1, usable + excluded.taken + excluded.tainted) : count;
  if (usable >= required) return undefined;
  const reasons = [
    ...formatCount(excluded.class, `not of class ${deviceClassName}`),
    ...formatCount(excluded.selector, "excluded by its selectors"),
    ...formatCount(excluded.taken, "in use"),
    ...formatCount(excluded.tainted, "tainted"),
  ];
  return `wants ${allocationMode === "All" ? "all" : count} and can have ${usable}${reasons.length > 0 ? `: ${reasons.join(", ")}` : ""}`;
}
