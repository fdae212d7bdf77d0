// What the settings leave of the machine for pods.
import { toBytes, toMilli } from "../../api/quantity.ts";
import type { Threshold } from "../model/thresholds.ts";
import { fileSystemCapacity, type Machine, maxPids } from "./machine.ts";
import {
  allocatable,
  type ResourceList,
  reservations,
  unreservedCapacity,
  unreservedPids,
} from "./reserved.ts";
import type { NodeStatusSettings } from "./settings.ts";
import { capacity } from "./status.ts";

interface ResourceSettings extends NodeStatusSettings {
  rootDir: string;
  maxPods: number;
  systemReserved: ResourceList;
  kubeReserved: ResourceList;
  reservedSystemCPUs: readonly number[];
  enforceNodeAllocatable: readonly string[];
}

export interface NodeResources {
  maxPods: number;
  allocatable: Record<string, string>;
  /** Bytes of memory that are not reserved. */
  memoryForPods: number;
  /** Whether all pods together are limited to what is not reserved. */
  isEnforced: boolean;
  /** Milli-CPUs, which decide the weight of all pods together. */
  cpuForPods: number;
  /** The limits of all pods together; undefined for none. */
  memoryLimit: number | undefined;
  pidLimit: number | undefined;
}

/** Throws if more is reserved than the machine has. */
export function nodeResources(
  settings: ResourceSettings,
  machine: Machine,
  thresholds: readonly Threshold[],
  hasDecimalStorage = false,
): NodeResources {
  const reserved = reservations(
    [settings.systemReserved, settings.kubeReserved],
    settings.reservedSystemCPUs,
  );
  const maxPods = Math.min(
    settings.maxPods,
    settings.podsPerCore * machine.cpus || settings.maxPods,
  );
  const storage = fileSystemCapacity(settings.rootDir).total;
  const whole = capacity({ machine, storage, maxPods, hasDecimalStorage });
  const unreserved = unreservedCapacity(whole, reserved);
  const memoryForPods = toBytes(unreserved.memory!);
  const isEnforced = settings.enforceNodeAllocatable.includes("pods");
  return {
    maxPods,
    allocatable: allocatable(
      whole,
      reserved,
      settings.experimentalAllocatableIgnoreEviction ? [] : thresholds,
    ),
    memoryForPods,
    isEnforced,
    cpuForPods: toMilli((isEnforced ? unreserved : whole).cpu!),
    memoryLimit: isEnforced && memoryForPods < toBytes(whole.memory!) ? memoryForPods : undefined,
    pidLimit: isEnforced ? unreservedPids(maxPids(), reserved) : undefined,
  };
}
