// Devices that several claims share, each with a part of their capacity
// (KEP-5075, consumable capacity).
import type * as resource from "../../api/gen/resource/v1.ts";
import { formatQuantity, parseQuantity, type Quantity } from "../../api/quantity.ts";

const nano = (text: string) => parseQuantity(text).nano;
/**
 * The precision of a request policy's validRange, in nano-units: 1, or 0.001 with
 * DRAFractionalCapacityRange.
 */
const WHOLE = 1_000_000_000n;
const MILLI = 1_000_000n;
const roundedUp = (amount: bigint, by: bigint) => ((amount + by - 1n) / by) * by;

/** The requested capacity, rounded up as the device's request policy requires. */
function calculateConsumedCapacity(
  requested: string | undefined,
  { value, requestPolicy: policy }: resource.DeviceCapacity,
  unit: bigint,
): Quantity {
  if (requested === undefined) return parseQuantity(policy?.default ?? value);
  const { min, step } = policy?.validRange ?? {};
  if (min !== undefined) {
    if (nano(requested) < nano(min)) return parseQuantity(min);
    if (step === undefined) return parseQuantity(requested);
    const from = roundedUp(nano(min), unit);
    const amount =
      from + roundedUp(roundedUp(nano(requested), unit) - from, roundedUp(nano(step), unit));
    return { nano: amount, format: unit === MILLI ? parseQuantity(step).format : "BinarySI" };
  }
  return parseQuantity(policy?.validValues?.find((v) => nano(requested) <= nano(v)) ?? requested);
}

/** Whether the request policy allows the amount. */
function allows(
  policy: resource.CapacityRequestPolicy | undefined,
  { nano: amount }: Quantity,
  unit: bigint,
): boolean {
  if (!policy || (policy.default && amount === nano(policy.default))) return true;
  if (policy.validRange) {
    const { min = "0", max, step } = policy.validRange;
    if (max !== undefined && amount > nano(max)) return false;
    return (
      step === undefined ||
      (roundedUp(amount, unit) - roundedUp(nano(min), unit)) % roundedUp(nano(step), unit) === 0n
    );
  }
  return !policy.validValues?.length || policy.validValues.some((v) => amount === nano(v));
}

/**
 * The capacities that a request consumes, or undefined if the device lacks one or has too little
 * left. `used` is what other claims consume, in nano-units.
 */
export function capacityConsumedBy(
  request: resource.CapacityRequirements | undefined,
  { capacity = {} }: resource.Device,
  used: ReadonlyMap<string, bigint> | undefined,
  isFractional = false,
): Record<string, Quantity> | undefined {
  const requested = request?.requests ?? {};
  if (Object.keys(requested).some((name) => !Object.hasOwn(capacity, name))) return undefined;
  const unit = isFractional ? MILLI : WHOLE;
  const consumed: Record<string, Quantity> = {};
  for (const [name, deviceCapacity] of Object.entries(capacity)) {
    const part = calculateConsumedCapacity(requested[name], deviceCapacity, unit);
    if (
      part.nano < 0n ||
      !allows(deviceCapacity.requestPolicy, part, unit) ||
      (used?.get(name) ?? 0n) + part.nano > nano(deviceCapacity.value)
    )
      return undefined;
    consumed[name] = part;
  }
  return consumed;
}

export const formatCapacities = (
  consumed: Readonly<Record<string, Quantity>>,
): Record<string, string> =>
  Object.fromEntries(
    Object.entries(consumed).map(([name, amount]) => [name, formatQuantity(amount)]),
  );
