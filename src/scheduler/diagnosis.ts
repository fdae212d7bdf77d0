// Why a pod fits nowhere, in upstream's words.
import {
  RESOURCE_PODS,
  VERDICT_ABSENT,
  VERDICT_MASK_SHIFT,
  VERDICT_NODE_NAME,
  VERDICT_TAINT,
  VERDICT_UNSCHEDULABLE,
} from "../../wasm/scheduler/layout.ts";
import { matchesAffinity, matchesRequired, namedNodes } from "../api/rules/node-affinity.ts";
import type { Cache } from "./cache.ts";
import type { Plugin } from "./hints.ts";
import type { NodeInfo } from "./node-info.ts";
import type { PodInfo } from "./pod-info.ts";
import type { TopologyRules } from "./topology.ts";
import { MASK_AFFINITY, MASK_LIMITS, MASK_PORTS, MASK_TOPOLOGY, MASK_VOLUMES } from "./verdicts.ts";
import type { Limits } from "./volume-limits.ts";
import type { VolumeNeeds } from "./volumes.ts";

/** What a pod's verdicts do not say themselves. */
export interface Rules {
  volumes?: VolumeNeeds | undefined;
  limits?: Limits | undefined;
  topology?: TopologyRules | undefined;
  /** What plugins of the user's and extenders refuse. */
  own?: ReadonlyMap<NodeInfo, Refusal> | undefined;
}

export const PORTS_TAKEN = "node(s) didn't have free ports for the requested pod ports";

export interface Refusal {
  plugin: string;
  reasons: string[];
  /** Whether the node could take the pod if other pods left it. */
  resolvable: boolean;
}

export interface Diagnosis {
  nodes: number;
  plugins: ReadonlySet<string>;
  /** "0/3 nodes are available: 1 Insufficient cpu, 2 node(s) were unschedulable." */
  message: string;
  /** Nodes where preemption may help. */
  candidates: NodeInfo[];
  /** It was clear before any node was looked at. */
  isEarly?: boolean;
}

const notNamed: Refusal = { plugin: "NodeAffinity", reasons: ["node(s) didn't satisfy plugin(s) [NodeAffinity]"], resolvable: false };

/** Reads the verdict that the kernel left on the node's row for this pod. The first plugin that refuses speaks. */
export function refusal(info: PodInfo, at: NodeInfo, cache: Cache, rules: Rules = {}): Refusal | undefined {
  for (const first of refusals(info, at, cache, rules)) return first;
  return undefined;
}

/** Every plugin that refuses the node, in their order. */
export function* refusals(info: PodInfo, at: NodeInfo, cache: Cache, { volumes, limits, topology, own }: Rules = {}): Generator<Refusal> {
  const verdict = cache.columns.verdict(at.row);
  const mask = verdict >>> VERDICT_MASK_SHIFT;
  const never = (plugin: Plugin, reason: string): Refusal => ({ plugin, reasons: [reason], resolvable: false });
  if (verdict & VERDICT_UNSCHEDULABLE) yield never("NodeUnschedulable", "node(s) were unschedulable");
  if (verdict & VERDICT_NODE_NAME) yield never("NodeName", "node(s) didn't match the requested node name");
  if (verdict & VERDICT_TAINT) yield never("TaintToleration", "node(s) had untolerated taint(s)");
  const enforced = mask & MASK_AFFINITY && !matchesAffinity(info.profile.addedAffinity, at.node!);
  const isAffinity =
    mask & MASK_AFFINITY && info.profile.on.filter.has("NodeAffinity") && (enforced || !matchesRequired(info.pod.spec, at.node!));
  if (isAffinity) {
    yield never("NodeAffinity", `node(s) didn't match ${enforced ? "scheduler-enforced node affinity" : "Pod's node affinity/selector"}`);
  }
  if (mask & MASK_PORTS) yield { plugin: "NodePorts", reasons: [PORTS_TAKEN], resolvable: true };
  const short = lacking(info, at, cache);
  if (short.length > 0) {
    yield {
      plugin: "NodeResourcesFit",
      reasons: short.map((s) => s.reason),
      resolvable: short.every((s) => s.wanted <= s.allocatable),
    };
  }
  const ofOthers = mask & MASK_TOPOLOGY ? Array.from(topology?.refusals(at) ?? [], (found) => ({ ...found, reasons: [found.reason] })) : [];
  yield* ofOthers.filter(({ plugin }) => plugin === "VolumeRestrictions");
  if (mask & MASK_LIMITS) yield { plugin: "NodeVolumeLimits", reasons: [limits?.(at) ?? ""], resolvable: true };
  if (mask & MASK_VOLUMES) yield never("VolumeBinding", volumes?.refusal(at.node!) ?? "");
  yield* ofOthers.filter(({ plugin }) => plugin !== "VolumeRestrictions");
  if (mask & MASK_AFFINITY && !isAffinity) yield never("NodeDeclaredFeatures", "node(s) didn't match Pod's required features");
  const others = own?.get(at);
  if (others) yield others;
}

/** The resources that the node has too little left of. */
export function lacking(info: PodInfo, at: NodeInfo, cache: Cache): { reason: string; wanted: number; allocatable: number }[] {
  const { columns } = cache;
  const names = columns.resources;
  const found: { reason: string; wanted: number; allocatable: number }[] = [];
  const add = (name: string, wanted: number, allocatable: number, used: number) => {
    if (allocatable - used < wanted)
      found.push({ reason: name === "pods" ? "Too many pods" : `Insufficient ${name}`, wanted, allocatable });
  };
  // The pods resource speaks first, as upstream's does.
  const slots = [...info.usage.slots].sort((a, b) => Number(b[0] === RESOURCE_PODS) - Number(a[0] === RESOURCE_PODS) || a[0] - b[0]);
  for (const [slot, wanted] of slots)
    if (!(info.ignored & (1 << slot))) add(names[slot]!, wanted, columns.allocatable(at.row, slot), columns.used(at.row, slot));
  for (const [name, wanted] of ownOthers(info)) add(name, wanted, at.others.get(name) ?? 0, usedOther(at, name));
  return found;
}

/** Resources without a column that it minds. */
export const ownOthers = ({ usage, profile }: PodInfo) =>
  profile.on.filter.has("NodeResourcesFit") ? usage.others.filter(([name]) => !profile.ignores(name)) : [];

/** What the node's pods request of a resource that has no column. */
export function usedOther(at: NodeInfo, name: string): number {
  let used = 0;
  for (const pod of at.pods.values()) for (const [other, amount] of pod.usage.others) if (other === name) used += amount;
  return used;
}

/** "0/3 nodes are available: 1 Insufficient cpu, 2 node(s) were unschedulable." */
export function unavailable(nodes: number, reasons: ReadonlyMap<string, number>): string {
  const texts = [...reasons].map(([reason, n]) => `${n} ${reason}`).sort();
  return `0/${nodes} nodes are available: ${texts.join(", ")}.`;
}

/** Reads the verdicts of the last run, which was for this pod alone. */
export function diagnose(info: PodInfo, cache: Cache, rules: Rules = {}): Diagnosis {
  const plugins = new Set<string>();
  const counts = new Map<string, number>();
  const candidates: NodeInfo[] = [];
  const nowhere = (plugin: Plugin, why: string): Diagnosis => ({
    nodes: cache.size,
    plugins: new Set([plugin]),
    message: `0/${cache.size} nodes are available: ${why}.`,
    candidates,
    isEarly: true,
  });
  const named = info.profile.on.filter.has("NodeAffinity") ? namedNodes(info.pod.spec) : undefined;
  if (named?.size === 0 && cache.size > 0) return nowhere("NodeAffinity", "pod affinity terms conflict");
  const everywhere = rules.volumes?.everywhere;
  if (everywhere !== undefined && cache.size > 0) return nowhere("VolumeBinding", everywhere);
  for (const at of cache.nodes()) {
    if (cache.columns.verdict(at.row) & VERDICT_ABSENT) continue;
    // Others are not asked why they refuse a pod that names its nodes.
    const found = named && !named.has(at.name) ? notNamed : refusal(info, at, cache, rules);
    if (!found) continue;
    plugins.add(found.plugin);
    for (const reason of found.reasons) counts.set(reason, (counts.get(reason) ?? 0) + 1);
    if (found.resolvable) candidates.push(at);
  }
  if (cache.size === 0) return { nodes: 0, plugins, message: "no nodes available to schedule pods", candidates };
  return { nodes: cache.size, plugins, message: unavailable(cache.size, counts), candidates };
}
