// Devices that must become ready before their pod is bound (KEP-5007).
import type * as resource from "../../api/gen/resource/v1.ts";
import { deviceId } from "./model.ts";

type Claim = resource.ResourceClaim;

const resultsWithConditions = ({ status }: Claim): resource.DeviceRequestAllocationResult[] =>
  (status?.allocation?.devices?.results ?? []).filter((result) => result.bindingConditions?.length);

export const hasBindingConditions = (claim: Claim): boolean =>
  resultsWithConditions(claim).length > 0;

/** When the claim's devices must be ready, in milliseconds since the epoch. */
export const bindingDeadline = ({ status }: Claim, timeout: number): number =>
  Date.parse(status?.allocation?.allocationTimestamp ?? "") + timeout;

/**
 * Checks the binding conditions of a claim's devices. `timeout` is in milliseconds, counted from
 * the allocationTimestamp.
 */
export function checkBindingConditions(
  claim: Claim,
  now: number,
  timeout: number,
): "ready" | "waiting" | Error {
  const { name } = claim.metadata;
  for (const result of resultsWithConditions(claim)) {
    const reported = claim.status?.devices?.find(
      (device) => deviceId(device) === deviceId(result) && device.shareID === result.shareID,
    );
    const met = (reported?.conditions ?? []).filter(({ status }) => status === "True");
    const failure = met.find(({ type }) => result.bindingFailureConditions?.includes(type));
    if (failure)
      return new Error(
        `device binding failed: claim=${name}, reason=${failure.reason}, message=${JSON.stringify(failure.message)}`,
      );
    if (result.bindingConditions!.every((wanted) => met.some(({ type }) => type === wanted)))
      continue;
    return now >= bindingDeadline(claim, timeout)
      ? new Error(`device binding timeout: claim=${name}`)
      : "waiting";
  }
  return "ready";
}
