// Taints of devices and tolerations of requests (k8s.io/dynamic-resource-allocation/resourceclaim).
import type * as resource from "../gen/resource/v1.ts";

export function tolerates(
  { key, operator = "Equal", value = "", effect }: resource.DeviceToleration,
  taint: resource.DeviceTaint,
): boolean {
  if ((effect && effect !== taint.effect) || (key && key !== taint.key)) return false;
  return operator === "Exists" || value === (taint.value ?? "");
}

/**
 * Returns a device's NoSchedule and NoExecute taints that the request does not tolerate. Any such
 * taint prevents allocation.
 */
export const untoleratedTaints = (
  tolerations: readonly resource.DeviceToleration[] = [],
  taints: readonly resource.DeviceTaint[] = [],
): resource.DeviceTaint[] =>
  taints.filter(
    (t) =>
      (t.effect === "NoSchedule" || t.effect === "NoExecute") &&
      !tolerations.some((one) => tolerates(one, t)),
  );

/**
 * Whether a DeviceTaintRule selects a device. A missing selector matches no device, and an empty
 * selector matches all devices.
 */
export function ruleSelects(
  { spec: { deviceSelector: selector } }: resource.DeviceTaintRule,
  deviceId: { driver: string; pool: string; device: string },
): boolean {
  return (
    selector !== undefined &&
    (["driver", "pool", "device"] as const).every(
      (key) => (selector[key] ?? deviceId[key]) === deviceId[key],
    )
  );
}

/** The slice with the taints of these rules added to its devices. */
export function withRuleTaints(
  slice: resource.ResourceSlice,
  rules: readonly resource.DeviceTaintRule[],
): resource.ResourceSlice {
  if (rules.length === 0) return slice;
  const { driver, pool } = slice.spec;
  const devices = slice.spec.devices?.map((device) => {
    const added = rules
      .filter((rule) => ruleSelects(rule, { driver, pool: pool.name, device: device.name }))
      .map(({ spec }) => spec.taint);
    return added.length === 0
      ? device
      : { ...device, taints: [...(device.taints ?? []), ...added] };
  });
  return { ...slice, spec: { ...slice.spec, devices } };
}
