// Devices that several claims share, each with a part of their capacity
// (KEP-5075, consumable capacity).
import type * as resource from "../../api/gen/resource/v1.ts";
import { formatQuantity, parseQuantity, type Quantity } from "../../api/quantity.ts";

const nano = (text: string) => parseQuantity(text).nano;
/** Steps are counted in whole numbers or, with DRAFractionalCapacityRange, in thousandths. */
const WHOLE = 1_000_000_000n;
const MILLI = 1_000_000n;
const roundedUp = (amount: bigint, by: bigint) => ((amount + by - 1n) / by) * by;

/** What a request gets of one capacity: what it asks for, rounded up to what the device can give. */
function given(asked: string | undefined, { value, requestPolicy: policy }: resource.DeviceCapacity, unit: bigint): Quantity {
  if (asked === undefined) return parseQuantity(policy?.default ?? value);
  const { min, step } = policy?.validRange ?? {};
  if (min !== undefined) {
    if (nano(asked) < nano(min)) return parseQuantity(min);
    if (step === undefined) return parseQuantity(asked);
    const from = roundedUp(nano(min), unit);
    const amount = from + roundedUp(roundedUp(nano(asked), unit) - from, roundedUp(nano(step), unit));
    return { nano: amount, format: unit === MILLI ? parseQuantity(step).format : "BinarySI" };
  }
  return parseQuantity(policy?.validValues?.find((v) => nano(asked) <= nano(v)) ?? asked);
}

/** Whether the device gives out parts of this size. */
function allows(policy: resource.CapacityRequestPolicy | undefined, { nano: amount }: Quantity, unit: bigint): boolean {
  if (!policy || (policy.default && amount === nano(policy.default))) return true;
  if (policy.validRange) {
    const { min = "0", max, step } = policy.validRange;
    if (max !== undefined && amount > nano(max)) return false;
    return step === undefined || (roundedUp(amount, unit) - roundedUp(nano(min), unit)) % roundedUp(nano(step), unit) === 0n;
  }
  return !policy.validValues?.length || policy.validValues.some((v) => amount === nano(v));
}

/**
 * What a request takes of a device's capacities; undefined when the device has not that much left, or no such capacity.
 * `used`: what others have of it, in billionths.
 */
export function consumedBy(
  request: resource.CapacityRequirements | undefined,
  { capacity = {} }: resource.Device,
  used: ReadonlyMap<string, bigint> | undefined,
  isFractional = false,
): Record<string, Quantity> | undefined {
  const asked = request?.requests ?? {};
  if (Object.keys(asked).some((name) => !Object.hasOwn(capacity, name))) return undefined;
  const unit = isFractional ? MILLI : WHOLE;
  const taken: Record<string, Quantity> = {};
  for (const [name, of] of Object.entries(capacity)) {
    const part = given(asked[name], of, unit);
    if (!allows(of.requestPolicy, part, unit) || (used?.get(name) ?? 0n) + part.nano > nano(of.value)) return undefined;
    taken[name] = part;
  }
  return taken;
}

export const written = (taken: Readonly<Record<string, Quantity>>): Record<string, string> =>
  Object.fromEntries(Object.entries(taken).map(([name, amount]) => [name, formatQuantity(amount)]));
