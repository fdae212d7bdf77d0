// A verdict is the kernel's filter result for a node, with one bit per reason. This file has the
// bits that TypeScript computes, and maps filter plugins to bits.
import {
  RESOURCES_MAX,
  VERDICT_MASK_SHIFT,
  VERDICT_NODE_NAME,
  VERDICT_TAINT,
  VERDICT_UNSCHEDULABLE,
} from "../../wasm/scheduler/layout.ts";
import type { Profile } from "./framework/profile.ts";

/**
 * The MASK_ bits form one byte per node, which records the filters that rejected the node for a
 * pod.
 */
export const MASK_AFFINITY = 1;
export const MASK_PORTS = 2;
/** NodeResourcesFit, for a resource that has no column in the kernel's node table. */
export const MASK_RESOURCES = 4;
/** VolumeBinding or VolumeZone. */
export const MASK_VOLUMES = 8;
/** PodTopologySpread, InterPodAffinity or VolumeRestrictions. */
export const MASK_TOPOLOGY = 16;
/** NodeVolumeLimits. */
export const MASK_LIMITS = 64;
/** A framework plugin or an extender. */
export const MASK_PLUGINS = 32;

const ALL_RESOURCES = 2 ** RESOURCES_MAX - 1;

const bitsByPlugin: Readonly<Record<string, number>> = {
  NodeUnschedulable: VERDICT_UNSCHEDULABLE,
  NodeName: VERDICT_NODE_NAME,
  TaintToleration: VERDICT_TAINT,
  NodePorts: MASK_PORTS << VERDICT_MASK_SHIFT,
  NodeResourcesFit: ALL_RESOURCES | (MASK_RESOURCES << VERDICT_MASK_SHIFT),
};

/**
 * The bits of the filters and resources that a profile disables. `resources` has the names by slot.
 */
export function ignoredVerdicts(
  { enabledPlugins, ignoresResource }: Profile,
  resources: readonly string[],
): number {
  let bits = 0;
  for (const [plugin, verdicts] of Object.entries(bitsByPlugin))
    if (!enabledPlugins.filter.has(plugin)) bits |= verdicts;
  for (const [i, name] of resources.entries()) if (ignoresResource(name)) bits |= 1 << i;
  return bits;
}
