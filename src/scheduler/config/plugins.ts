// The plugins that are built in, and which of them a profile has where.
import type { FeatureGates } from "../../api/features/gates.ts";
import type { PluginRef, PluginSet, PluginSets, Point } from "./types.ts";

interface BuiltIn {
  readonly points: readonly Point[];
  readonly weight?: number;
}

const filters = ["preFilter", "filter"] as const;
const scores = ["preScore", "score"] as const;

/** By upstream's names, in the order of its default profile. */
const all: Readonly<Record<string, BuiltIn>> = {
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
  DynamicResources: { points: ["preEnqueue", ...filters, "postFilter", "score", "reserve", "preBind"], weight: 2 },
  DefaultPreemption: { points: ["postFilter"] },
  NodeResourcesBalancedAllocation: { points: scores },
  ImageLocality: { points: ["score"] },
  DefaultBinder: { points: ["bind"] },
  NodeDeclaredFeatures: { points: filters },
};

const { DeferredPodScheduling: _, ...withoutResizes } = all;

export const builtInWith = (gates: FeatureGates): Readonly<Record<string, BuiltIn>> =>
  gates.enabled("InPlacePodVerticalScalingSchedulerPreemption") ? all : withoutResizes;

export const isBuiltIn = (name: string, point: Point, gates: FeatureGates): boolean =>
  builtInWith(gates)[name]?.points.includes(point) ?? false;

const defaults: PluginRef[] = Object.entries(all).map(([name, { weight }]) => ({ name, ...(weight ? { weight } : {}) }));

/** What a profile says of all points, over what holds by default: what it names again keeps its place. */
function merged({ enabled = [], disabled = [] }: PluginSet = {}): PluginRef[] {
  const off = new Set(disabled.map((p) => p.name));
  const left = off.has("*") ? [] : defaults.filter((p) => !off.has(p.name));
  const known = new Set(left.map((p) => p.name));
  return [...left.map((p) => enabled.find((e) => e.name === p.name) ?? p), ...enabled.filter((e) => !known.has(e.name))];
}

/**
 * The plugins of a profile at each point, in their order, with the weights of those that score.
 * `has`: whether a plugin has something to do at a point.
 */
export function pluginsAt(sets: PluginSets = {}, has: (name: string, point: Point) => boolean): (point: Point) => Required<PluginRef>[] {
  const everywhere = merged(sets.multiPoint);
  return (point) => {
    const { enabled = [], disabled = [] } = sets[point] ?? {};
    const off = new Set(disabled.map((p) => p.name));
    const general = off.has("*") ? [] : everywhere.filter((p) => has(p.name, point) && !off.has(p.name));
    const named = new Set(enabled.map((p) => p.name));
    const isGeneral = (p: PluginRef) => general.some((g) => g.name === p.name);
    return [...enabled.filter(isGeneral), ...general.filter((p) => !named.has(p.name)), ...enabled.filter((p) => !isGeneral(p))].map(
      (p) => ({ name: p.name, weight: p.weight || 1 }),
    );
  };
}
