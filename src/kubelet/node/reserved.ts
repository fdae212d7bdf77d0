// Computes node allocatable from capacity and reservations (upstream's
// pkg/kubelet/cm/node_container_manager).

import {
  addQuantity,
  compareQuantity,
  fromValue,
  subtractQuantity,
  toBytes,
  toValue,
} from "../../api/quantity.ts";
import { isHugePages } from "../../api/validation/resource-names.ts";
import { resolveThresholdValue, type Threshold } from "../model/thresholds.ts";

export const reservable = ["cpu", "memory", "ephemeral-storage"] as const;
type Reservable = (typeof reservable)[number];

export type ResourceList = Readonly<Record<string, string>>;

/** Eviction signals whose thresholds reduce allocatable. */
const resourceBySignal: Partial<Record<Threshold["signal"], Reservable>> = {
  "memory.available": "memory",
  "nodefs.available": "ephemeral-storage",
};

function minus(capacity: ResourceList, name: Reservable, reserved: string): string {
  const left = subtractQuantity(capacity[name]!, reserved);
  return compareQuantity(left, 0) < 0 ? "0" : left;
}

/** Returns all reservations. An explicit CPU set overrides the reserved CPU amounts. */
export const reservations = (
  amounts: readonly ResourceList[],
  cpus: readonly number[],
): readonly ResourceList[] =>
  cpus.length === 0
    ? amounts
    : [...amounts.map((list) => ({ ...list, cpu: "0" })), { cpu: String(cpus.length) }];

/** Returns the PIDs that all pods together may use, or undefined if none are reserved. */
export function unreservedPids(
  capacity: number,
  reserved: readonly ResourceList[],
): number | undefined {
  const sum = reserved.reduce((total, { pid = "0" }) => total + toValue(pid), 0);
  if (sum > capacity)
    throw new Error(
      `invalid Node Allocatable configuration. Resource "pid" has a reservation of ${sum} but capacity of ${capacity}. Expected capacity >= reservation.`,
    );
  return sum > 0 ? capacity - sum : undefined;
}

/** Returns capacity minus system-reserved and kube-reserved. Throws if they exceed the capacity. */
export function unreservedCapacity(
  capacity: ResourceList,
  reserved: readonly ResourceList[],
): Record<string, string> {
  const result = { ...capacity };
  for (const name of reservable) {
    const sum = reserved.reduce((total, list) => addQuantity(total, list[name] ?? "0"), "0");
    if (compareQuantity(sum, capacity[name]!) > 0)
      throw new Error(
        `invalid Node Allocatable configuration. Resource ${JSON.stringify(name)} has a reservation of ${sum} but capacity of ${capacity[name]}. Expected capacity >= reservation.`,
      );
    if (compareQuantity(sum, 0) > 0) result[name] = minus(capacity, name, sum);
  }
  return result;
}

/** Returns node allocatable, which also excludes the hard eviction thresholds. Throws likewise. */
export function allocatable(
  capacity: ResourceList,
  reserved: readonly ResourceList[],
  thresholds: readonly Threshold[],
): Record<string, string> {
  const forEviction = thresholds.flatMap<ResourceList>(({ signal, value, gracePeriod }) => {
    const name = resourceBySignal[signal];
    if (!name || gracePeriod > 0) return [];
    return {
      [name]: fromValue(resolveThresholdValue(value, toBytes(capacity[name]!)), "BinarySI"),
    };
  });
  const result = unreservedCapacity(capacity, [...reserved, ...forEviction]);
  // Preallocated huge pages are not available as memory.
  for (const [name, bytes] of Object.entries(capacity))
    if (isHugePages(name) && bytes !== "0") result.memory = minus(result, "memory", bytes);
  return result;
}
