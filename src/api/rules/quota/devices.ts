// The quota evaluator for ResourceClaims
// (k8s.io/kubernetes/pkg/quota/v1/evaluator/core/resource_claims.go).
import type * as core from "../../gen/core/v1.ts";
import type * as resource from "../../gen/resource/v1.ts";
import {
  DEVICE_CLASS_PREFIX,
  deviceClassForResource,
  EXTENDED_RESOURCE_CLAIM_ANNOTATION,
} from "../extended-resources.ts";
import type { Quantities } from "../resources.ts";
import { type Evaluator, quantityOne } from "./evaluator.ts";
import { pods } from "./pods.ts";

const COUNT = "count/resourceclaims.resource.k8s.io";
/**
 * The quota "gpu.deviceclass.resource.k8s.io/devices" limits the requested devices of the
 * DeviceClass "gpu".
 */
const CLASS_SUFFIX = ".deviceclass.resource.k8s.io/devices";
/** The allocation mode "All" is charged as the maximum for a claim. */
const MAX_ALLOCATED_DEVICES = 32;

type DeviceRequest = Pick<
  resource.ExactDeviceRequest,
  "deviceClassName" | "allocationMode" | "count"
>;

const devices = ({ allocationMode, count: n }: DeviceRequest) =>
  allocationMode === "All" ? MAX_ALLOCATED_DEVICES : allocationMode === "ExactCount" ? (n ?? 0) : 0;

export const resourceClaims: Evaluator<resource.ResourceClaim> = {
  matchesResourceName: (name) => name === COUNT || name.endsWith(CLASS_SUFFIX),
  usage({ spec }) {
    const usage = new Map([[COUNT, quantityOne]]);
    for (const { exactly, firstAvailable } of spec.devices?.requests ?? []) {
      // The subrequest is chosen later, so each class is charged its worst case.
      const requested = new Map<string, number>();
      for (const choice of firstAvailable?.length ? firstAvailable : exactly ? [exactly] : [])
        requested.set(
          choice.deviceClassName,
          Math.max(requested.get(choice.deviceClassName) ?? 0, devices(choice)),
        );
      for (const [className, n] of requested) {
        if (n === 0 && !exactly) continue;
        const before = usage.get(className + CLASS_SUFFIX)?.nano ?? 0n;
        usage.set(className + CLASS_SUFFIX, {
          nano: before + BigInt(n) * quantityOne.nano,
          format: quantityOne.format,
        });
      }
    }
    return usage;
  },
  mayIncreaseUsage: (_next, _old, subresource) => !subresource,
};

/**
 * The lookups needed to count a claim's devices as extended resources too (DRAExtendedResource).
 */
export interface DeviceLookup {
  classes(): readonly resource.DeviceClass[];
  pods(namespace: string | undefined): readonly core.Pod[];
  claims(namespace: string | undefined): readonly resource.ResourceClaim[];
}

const ownerOf = ({ metadata }: resource.ResourceClaim): string | undefined =>
  metadata.ownerReferences?.find((o) => o.controller)?.uid;

/**
 * The usage already charged to the pod for which the scheduler created this claim. It is deducted
 * from only one claim per pod.
 */
function chargedToPod(
  claim: resource.ResourceClaim,
  lookup: DeviceLookup,
  now: number,
): Quantities | undefined {
  const { namespace, name, annotations } = claim.metadata;
  if (annotations?.[EXTENDED_RESOURCE_CLAIM_ANNOTATION] !== "true") return undefined;
  const pod = lookup.pods(namespace).find(({ metadata }) => metadata.uid === ownerOf(claim));
  if (!pod) return undefined;
  // Pick the pod's oldest stored claim. A claim that is being created is picked only if the pod has
  // no stored claim.
  const rank = ({ metadata }: resource.ResourceClaim): string =>
    `${metadata.creationTimestamp} ${metadata.name}`;
  const siblings = lookup
    .claims(namespace)
    .filter(
      (other) =>
        ownerOf(other) === pod.metadata.uid &&
        other.metadata.annotations?.[EXTENDED_RESOURCE_CLAIM_ANNOTATION],
    );
  const first = siblings.sort((a, b) => (rank(a) < rank(b) ? -1 : 1))[0] ?? claim;
  return (pod.status?.extendedResourceClaimStatus?.resourceClaimName ?? first.metadata.name) ===
    name
    ? pods.usage(pod, now)
    : undefined;
}

export const claimsWithExtendedResources = (
  lookup: DeviceLookup,
): Evaluator<resource.ResourceClaim> => ({
  ...resourceClaims,
  dependsOnOtherObjects: true,
  matchesResourceName: (name) =>
    resourceClaims.matchesResourceName(name) ||
    (name.startsWith("requests.") &&
      deviceClassForResource(name.slice("requests.".length), lookup.classes()) !== undefined),
  usage(claim, now) {
    const usage = resourceClaims.usage(claim, now);
    const charged = chargedToPod(claim, lookup, now);
    for (const [limit, amount] of [...usage].filter(([limit]) => limit.endsWith(CLASS_SUFFIX))) {
      const className = limit.slice(0, -CLASS_SUFFIX.length);
      const explicit = lookup.classes().find(({ metadata }) => metadata.name === className)
        ?.spec?.extendedResourceName;
      for (const name of [DEVICE_CLASS_PREFIX + className, ...(explicit ? [explicit] : [])]) {
        const nano = amount.nano - (charged?.get(`requests.${name}`)?.nano ?? 0n);
        if (nano > 0n) usage.set(`requests.${name}`, { ...amount, nano });
      }
    }
    return usage;
  },
});
