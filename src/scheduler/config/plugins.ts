// The built-in plugins, and the merging of a profile's plugin sets with the defaults.

import type { FeatureGates } from "../../api/features/gates.ts";
import { hasPodGroups } from "../../api/features/pod-groups.ts";
import type { ExtensionPoint, PluginRef, PluginSet, PluginSets } from "./types.ts";

interface BuiltIn {
  readonly points: readonly ExtensionPoint[];
  readonly weight?: number;
}

const filters = ["preFilter", "filter"] as const;
const scores = ["preScore", "score"] as const;

/** The built-in plugins by upstream's names, in the order of upstream's default profile. */
const builtInPlugins: Readonly<Record<string, BuiltIn>> = {
  SchedulingGates: { points: ["preEnqueue"] },
  PrioritySort: { points: ["queueSort"] },
  NodeUnschedulable: { points: ["filter"] },
  NodeName: { points: ["filter"] },
  TaintToleration: { points: ["filter", ...scores], weight: 3 },
  NodeAffinity: { points: [...filters, ...scores], weight: 2 },
  NodePorts: { points: filters },
  DeferredPodScheduling: { points: [...filters, "bind"] },
  NodeResourcesFit: { points: [...filters, ...scores] },
  VolumeRestrictions: { points: filters },
  NodeVolumeLimits: { points: filters },
  VolumeBinding: { points: [...filters, "score", "reserve", "preBind"] },
  VolumeZone: { points: filters },
  PodTopologySpread: { points: [...filters, ...scores], weight: 2 },
  InterPodAffinity: { points: [...filters, ...scores], weight: 2 },
  DynamicResources: {
    points: ["preEnqueue", ...filters, "postFilter", "score", "reserve", "preBind"],
    weight: 2,
  },
  DefaultPreemption: { points: ["postFilter"] },
  NodeResourcesBalancedAllocation: { points: scores },
  ImageLocality: { points: ["score"] },
  DefaultBinder: { points: ["bind"] },
  NodeDeclaredFeatures: { points: filters },
  GangScheduling: { points: ["preEnqueue", "permit"] },
};

export function builtInPluginsFor(gates: FeatureGates): Readonly<Record<string, BuiltIn>> {
  const exists: Readonly<Record<string, boolean>> = {
    DeferredPodScheduling: gates.enabled("InPlacePodVerticalScalingSchedulerPreemption"),
    GangScheduling: hasPodGroups(gates),
  };
  return Object.fromEntries(
    Object.entries(builtInPlugins).filter(([name]) => exists[name] ?? true),
  );
}

export const isBuiltIn = (name: string, point: ExtensionPoint, gates: FeatureGates): boolean =>
  builtInPluginsFor(gates)[name]?.points.includes(point) ?? false;

const defaults: PluginRef[] = Object.entries(builtInPlugins).map(([name, { weight }]) => ({
  name,
  ...(weight ? { weight } : {}),
}));

/**
 * Merges a profile's multiPoint set into the defaults. A reconfigured default plugin keeps its
 * position.
 */
function mergePluginSet({ enabled = [], disabled = [] }: PluginSet = {}): PluginRef[] {
  const disabledNames = new Set(disabled.map((p) => p.name));
  const enabledDefaults = disabledNames.has("*")
    ? []
    : defaults.filter((p) => !disabledNames.has(p.name));
  const defaultNames = new Set(enabledDefaults.map((p) => p.name));
  return [
    ...enabledDefaults.map((p) => enabled.find((e) => e.name === p.name) ?? p),
    ...enabled.filter((e) => !defaultNames.has(e.name)),
  ];
}

/**
 * Returns a profile's plugins for each extension point, in order and with their weights.
 * `implementsPoint` is whether a plugin implements a point.
 */
export function resolvePluginSets(
  sets: PluginSets = {},
  implementsPoint: (name: string, point: ExtensionPoint) => boolean,
): (point: ExtensionPoint) => Required<PluginRef>[] {
  const multiPoint = mergePluginSet(sets.multiPoint);
  return (point) => {
    const { enabled = [], disabled = [] } = sets[point] ?? {};
    const disabledNames = new Set(disabled.map((p) => p.name));
    const fromMultiPoint = disabledNames.has("*")
      ? []
      : multiPoint.filter((p) => implementsPoint(p.name, point) && !disabledNames.has(p.name));
    const enabledNames = new Set(enabled.map((p) => p.name));
    const isMultiPoint = (p: PluginRef) => fromMultiPoint.some((g) => g.name === p.name);
    return [
      ...enabled.filter(isMultiPoint),
      ...fromMultiPoint.filter((p) => !enabledNames.has(p.name)),
      ...enabled.filter((p) => !isMultiPoint(p)),
    ].map((p) => ({ name: p.name, weight: p.weight || 1 }));
  };
}
