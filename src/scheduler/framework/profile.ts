// How pods of one schedulerName get their nodes: what a profile of the
// configuration comes to.

import { parseDuration } from "../../api/codec/time.ts";
import { defaultGates, type FeatureGates } from "../../api/features/gates.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { isBuiltIn, pluginsAt } from "../config/plugins.ts";
import {
  type PluginArgs,
  type Point,
  type ProfileConfig,
  points,
  type ResourceSpec,
  type SchedulerConfiguration,
  type ShapePoint,
} from "../config/types.ts";
import { configurationErrors, configurationMisfits } from "../config/validation.ts";
import type { Handle, PluginFactory, SchedulerPlugin } from "./plugin.ts";

export interface Own {
  readonly name: string;
  readonly plugin: SchedulerPlugin;
  readonly weight: number;
}

/** How NodeResourcesFit scores a node by what is in use there. */
export interface FitScoring {
  readonly type: "LeastAllocated" | "MostAllocated" | "RequestedToCapacityRatio";
  readonly resources: readonly Required<ResourceSpec>[];
  /** Percent in use → score from 0 to 100, for RequestedToCapacityRatio. */
  readonly shape: readonly (readonly [utilization: number, score: number])[];
}

export interface Profile {
  readonly schedulerName: string;
  readonly gates: FeatureGates;
  /** Built-in plugins that filter, gate, preempt and bind. */
  readonly on: Readonly<Record<"preEnqueue" | "filter" | "postFilter" | "bind", ReadonlySet<string>>>;
  /** Weights of the built-in plugins that score; 0 for those that don't. */
  weight(plugin: string): number;
  /** Undefined where the kernel scores as it always does: LeastAllocated of cpu and memory alike. */
  readonly fit: FitScoring | undefined;
  /** Names of resources, where they are not cpu and memory. */
  readonly balanced: readonly string[] | undefined;
  /** Since 1.36, NodeResourcesBalancedAllocation scores how much a pod changes a node's balance. */
  readonly scoresBalanceChange: boolean;
  /** How VolumeBinding scores the utilization of storage. Undefined without StorageCapacityScoring. */
  readonly storageShape: FitScoring["shape"] | undefined;
  /** Extended resources that NodeResourcesFit does not look at. */
  ignores(resource: string): boolean;
  readonly addedAffinity: core.NodeAffinity | undefined;
  /** Undefined for upstream's own. */
  readonly defaultConstraints: readonly core.TopologySpreadConstraint[] | undefined;
  readonly hardPodAffinityWeight: number;
  readonly ignoresPreferredTermsOfOthers: boolean;
  /** Seconds that volumes may take to be bound. */
  readonly bindTimeout: number;
  /** Milliseconds that devices of one node may be searched; 0 for any. */
  readonly filterTimeout: number;
  /** Milliseconds that a device may take to meet its binding conditions. */
  readonly bindingTimeout: number;
  /** Of all nodes, how many are looked at for victims: a part of them, and at least so many. */
  readonly candidates: { readonly percentage: number; readonly absolute: number };
  /** Percent of the nodes; 0 leaves it to their number. */
  readonly percentageOfNodesToScore: number;
  /** The user's, in their order. */
  readonly own: Readonly<Record<Point, readonly Own[]>>;
  /** No plugin of the user's has a say once the pod's turn has come. */
  readonly plain: boolean;
}

const usual: readonly Required<ResourceSpec>[] = [
  { name: "cpu", weight: 1 },
  { name: "memory", weight: 1 },
];
export const usualFit: FitScoring = { type: "LeastAllocated", resources: usual, shape: [] };

const isUsual = (resources: readonly Required<ResourceSpec>[]) =>
  resources.length === 2 && usual.every((u) => resources.some((r) => r.name === u.name && r.weight === u.weight));

const complete = (resources: readonly ResourceSpec[] = []) =>
  resources.length === 0 ? usual : resources.map((r) => ({ name: r.name, weight: r.weight || 1 }));

function fitScoring({ scoringStrategy: s }: PluginArgs["NodeResourcesFit"]): FitScoring | undefined {
  const resources = complete(s?.resources);
  const type = (s?.type ?? "LeastAllocated") as FitScoring["type"];
  if (type === usualFit.type && isUsual(resources)) return undefined;
  return { type, resources, shape: curveOf(s?.requestedToCapacityRatio?.shape ?? []) };
}

/** Scores of a shape go to 10, those of plugins to 100. */
const curveOf = (shape: readonly ShapePoint[]): FitScoring["shape"] => shape.map((p) => [p.utilization, 10 * p.score]);

const mostFreeStorage: readonly ShapePoint[] = [
  { utilization: 0, score: 10 },
  { utilization: 100, score: 0 },
];

/** `managed`: resources that extenders look after. */
function profile(
  config: ProfileConfig,
  gates: FeatureGates,
  percentage: number,
  own: ReadonlyMap<string, SchedulerPlugin>,
  managed: ReadonlySet<string> = new Set(),
): Profile {
  const args = <N extends keyof PluginArgs>(name: N) => (config.pluginConfig?.find((p) => p.name === name)?.args ?? {}) as PluginArgs[N];
  const at = pluginsAt(config.plugins, (name, point) => extendsPoint(own.get(name), point) ?? isBuiltIn(name, point, gates));
  const names = (point: Point) => new Set(at(point).map((p) => p.name));
  const weights = new Map(at("score").map((p) => [p.name, p.weight]));
  const { ignoredResources = [], ignoredResourceGroups = [] } = args("NodeResourcesFit");
  const spread = args("PodTopologySpread");
  const affinity = args("InterPodAffinity");
  const preemption = args("DefaultPreemption");
  const balanced = complete(args("NodeResourcesBalancedAllocation").resources);
  const { shape = [] } = args("VolumeBinding");
  const ownAt = Object.fromEntries(
    points.map((point) => [
      point,
      at(point).flatMap(({ name, weight }) => (own.has(name) ? [{ name, weight, plugin: own.get(name)! }] : [])),
    ]),
  ) as unknown as Profile["own"];
  return {
    schedulerName: config.schedulerName ?? "default-scheduler",
    gates,
    on: { preEnqueue: names("preEnqueue"), filter: names("filter"), postFilter: names("postFilter"), bind: names("bind") },
    weight: (plugin) => weights.get(plugin) ?? 0,
    fit: fitScoring(args("NodeResourcesFit")),
    balanced: isUsual(balanced) ? undefined : balanced.map((r) => r.name),
    scoresBalanceChange: gates.atLeast("1.36"),
    storageShape: gates.enabled("StorageCapacityScoring") ? curveOf(shape.length > 0 ? shape : mostFreeStorage) : undefined,
    ignores: (name) =>
      managed.has(name) || (name.includes("/") && (ignoredResources.includes(name) || ignoredResourceGroups.includes(name.split("/")[0]!))),
    addedAffinity: args("NodeAffinity").addedAffinity,
    defaultConstraints: spread.defaultingType === "List" ? (spread.defaultConstraints ?? []) : undefined,
    hardPodAffinityWeight: affinity.hardPodAffinityWeight ?? 1,
    ignoresPreferredTermsOfOthers: affinity.ignorePreferredTermsOfExistingPods ?? false,
    bindTimeout: args("VolumeBinding").bindTimeoutSeconds ?? 600,
    filterTimeout: parseDuration(args("DynamicResources").filterTimeout ?? "10s") / 1e6,
    bindingTimeout: parseDuration(args("DynamicResources").bindingTimeout ?? "10m") / 1e6,
    candidates: { percentage: preemption.minCandidateNodesPercentage ?? 10, absolute: preemption.minCandidateNodesAbsolute ?? 100 },
    percentageOfNodesToScore: config.percentageOfNodesToScore ?? percentage,
    own: ownAt,
    plain: points.every((point) => point === "preEnqueue" || point === "queueSort" || ownAt[point].length === 0),
  };
}

const extendsPoint = (plugin: SchedulerPlugin | undefined, point: Point) => plugin && typeof plugin[point] === "function";

export const defaultProfile: Profile = profile({}, defaultGates, 0, new Map());

/** What to make plugins of, and with. */
export interface Parts {
  plugins: readonly PluginFactory[];
  handle: Handle;
  gates?: FeatureGates;
}

/**
 * The profiles of a configuration, by their schedulerName. Without `profiles` there is the default one, in which every
 * plugin of the user's takes part.
 * @throws {Error} with everything that is wrong
 */
export function profilesOf(config: SchedulerConfiguration, { plugins, handle, gates = defaultGates }: Parts): ReadonlyMap<string, Profile> {
  const unfit = configurationMisfits(config);
  if (unfit.length > 0) throw new Error(unfit.join(", "));
  const all = { plugins: { multiPoint: { enabled: plugins.map(({ name }) => ({ name })) } } };
  const profiles: ProfileConfig[] = config.profiles?.length ? config.profiles : [all];
  const made = profiles.map((p, i) => {
    const asked = new Set(Object.values(p.plugins ?? {}).flatMap((set) => (set?.enabled ?? []).map((e) => e.name)));
    const of = (name: string) => p.pluginConfig?.findIndex((c) => c.name === name) ?? -1;
    return new Map(
      plugins.map(({ name, create }) => {
        const n = of(name);
        if (!asked.has(name)) return [name, {}] as const;
        try {
          return [name, create(p.pluginConfig?.[n]?.args, handle)] as const;
        } catch (error) {
          throw new Error(`profiles[${i}].pluginConfig[${Math.max(n, 0)}].args: ${name}: ${(error as Error).message}`);
        }
      }),
    );
  });
  const errors = configurationErrors(
    { ...config, profiles },
    made.map((own) => (name, point) => extendsPoint(own.get(name), point)),
    gates,
  );
  if (errors.length > 0) throw new Error(errors.join(", "));
  const managed = new Set(
    (config.extenders ?? []).flatMap((e) => (e.managedResources ?? []).filter((r) => r.ignoredByScheduler).map((r) => r.name)),
  );
  return new Map(
    profiles.map((p, i) => {
      const compiled = profile(p, gates, config.percentageOfNodesToScore ?? 0, made[i]!, managed);
      return [compiled.schedulerName, compiled];
    }),
  );
}
