// Decides when the NoExecute taints of a pod's devices evict it, and computes the status of
// DeviceTaintRules (k8s.io/kubernetes/pkg/controller/devicetainteviction).
import type { FeatureGates } from "../../api/features/gates.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import { ruleSelects, tolerates } from "../../api/rules/device-taints.ts";

type Rule = resource.DeviceTaintRule;
type Result = resource.DeviceRequestAllocationResult;

export interface DeviceListers {
  /** The allocated claims that are reserved for a pod. */
  claimsOf(pod: core.Pod): readonly resource.ResourceClaim[];
  /** The slices of a pool, of any generation. */
  slicesOf(driver: string, pool: string): readonly resource.ResourceSlice[];
  readonly rules: readonly Rule[];
}

export interface Eviction {
  /** Milliseconds since the epoch. */
  readonly at: number;
  /** The rules that cause the eviction. */
  readonly rules: readonly Rule[];
}

export const allocationResults = ({ status }: resource.ResourceClaim): Result[] =>
  status?.allocation?.devices?.results ?? [];

/** The devices of a pool's newest generation. */
export function currentDevices(slices: readonly resource.ResourceSlice[]): resource.Device[] {
  const generation = Math.max(...slices.map(({ spec }) => spec.pool.generation));
  return slices.flatMap(({ spec }) =>
    spec.pool.generation === generation ? (spec.devices ?? []) : [],
  );
}

/**
 * Returns when the taint evicts a pod with these tolerations, or undefined if it never does. Unlike
 * for node taints, every matching toleration counts.
 */
function evictionTime(
  taint: resource.DeviceTaint,
  tolerations: readonly resource.DeviceToleration[],
  gates: FeatureGates,
): number | undefined {
  // Before 1.38, a toleration without an effect allows the allocation, but does not prevent the
  // eviction.
  const limits = tolerations
    .filter(
      (toleration) =>
        (toleration.effect || gates.has("DeviceTolerationAnyEffect")) &&
        tolerates(toleration, taint),
    )
    .map((toleration) => toleration.tolerationSeconds);
  if (taint.effect !== "NoExecute" || limits.includes(undefined)) return undefined;
  const seconds = limits.length === 0 ? 0 : Math.max(0, Math.min(...(limits as number[])));
  return (Date.parse(taint.timeAdded ?? "") || 0) + seconds * 1000;
}

/**
 * Returns when and why a pod is evicted, or undefined if it may stay or is already being deleted.
 */
export function evictionOf(
  pod: core.Pod,
  devices: DeviceListers,
  gates: FeatureGates,
): Eviction | undefined {
  if (!pod.spec.nodeName || pod.metadata.deletionTimestamp) return undefined;
  const causes = devices
    .claimsOf(pod)
    .flatMap(allocationResults)
    .flatMap((result) => {
      const device = currentDevices(devices.slicesOf(result.driver, result.pool)).find(
        ({ name }) => name === result.device,
      );
      const taints: { taint: resource.DeviceTaint; rule?: Rule }[] = [
        ...(device?.taints ?? []).map((taint) => ({ taint })),
        ...devices.rules
          .filter((rule) => ruleSelects(rule, result))
          .map((rule) => ({ taint: rule.spec.taint, rule })),
      ];
      return taints.flatMap(({ taint, rule }) => {
        const at = evictionTime(taint, result.tolerations ?? [], gates);
        return at === undefined ? [] : [{ at, rule }];
      });
    });
  if (causes.length === 0) return undefined;
  return {
    at: Math.min(...causes.map(({ at }) => at)),
    rules: [...new Set(causes.flatMap(({ rule }) => rule ?? []))],
  };
}

/**
 * The devices that a DeviceTaintRule selects, and the pods that it would evict if its effect were
 * NoExecute.
 */
export interface RuleImpact {
  readonly publishedDevices: number;
  readonly allocatedDevices: number;
  readonly pods: readonly core.Pod[];
  /** The number of pods that the rule has evicted since the controller started. */
  readonly evicted: number;
}

const count = (n: number, singular: string, plural: string): string =>
  `${n} ${n === 1 ? singular : plural}`;

/** The rule's condition EvictionInProgress. */
export function evictionInProgressCondition(
  effect: string,
  impact: RuleImpact,
): { status: "True" | "False"; reason: string; message: string } {
  const { pods, evicted } = impact;
  const namespaces = count(
    new Set(pods.map(({ metadata }) => metadata.namespace)).size,
    "namespace",
    "different namespaces",
  );
  const report = (
    status: "True" | "False",
    reason: string,
    ...sentences: string[]
  ): ReturnType<typeof evictionInProgressCondition> => {
    const past =
      evicted > 0
        ? [`${count(evicted, "pod", "pods")} evicted since starting the controller.`]
        : [];
    return { status, reason, message: [...sentences, ...past].join(" ") };
  };
  if (effect === "None")
    return report(
      "False",
      "NoEffect",
      `${count(impact.publishedDevices, "published device", "published devices")} selected.`,
      `${count(impact.allocatedDevices, "allocated device", "allocated devices")} selected.`,
      `${count(pods.length, "pod", "pods")} would be evicted in ${namespaces} if the effect was NoExecute.`,
      "This information will not be updated again. Recreate the DeviceTaintRule to trigger an update.",
    );
  if (effect !== "NoExecute")
    return report("False", "OtherEffect", "Eviction only happens for the NoExecute effect.");
  if (pods.length === 0) return report("False", evicted > 0 ? "Completed" : "NotStarted");
  return report(
    "True",
    "PodsPendingEviction",
    `${count(pods.length, "pod needs", "pods need")} to be evicted in ${namespaces}.`,
  );
}
