// What the scheduler thinks of every node for a pod, plugin by plugin.
import type * as core from "../api/gen/core/v1.ts";
import { preference } from "../api/rules/node-affinity.ts";
import { disliked } from "../api/rules/taints.ts";
import type { Cache } from "./cache.ts";
import { Cycle } from "./cycle.ts";
import { type Refusal, refusals } from "./diagnosis.ts";
import type { Attempt } from "./framework/plugin.ts";
import { type Profile, usualFit } from "./framework/profile.ts";
import { imageScores } from "./image-locality.ts";
import type { NodeInfo } from "./node-info.ts";
import { askedRefusal, newAttempt, ownScores, stateOf } from "./own-plugins.ts";
import { type PodInfo, podInfo, podKey } from "./pod-info.ts";
import { balanceScore, capacityScore, fitScore } from "./resource-scores.ts";
import type { Topology, TopologyRules } from "./topology.ts";
import type { VolumeNeeds, Volumes } from "./volumes.ts";

export interface ExplainedNode {
  name: string;
  /** The pod is on it. */
  current: boolean;
  /** By plugin; empty when it would take the pod. */
  refused: { plugin: string; reason: string }[];
  /** From 0 to 100 by plugin, for nodes that would take the pod. */
  scores: Record<string, number>;
  /** The sum of the scores by their weights; undefined for a node that refuses. */
  total: number | undefined;
}

export interface Explanation {
  pod: string;
  schedulerName: string;
  /** Why no node is even looked at. */
  nowhere: string | undefined;
  /** Plugins that filter, in their order. */
  filters: string[];
  /** How much each plugin's score counts. */
  weights: Record<string, number>;
  /** The best first, then those that refuse. */
  nodes: ExplainedNode[];
}

export interface Around {
  cache: Cache;
  topology: Topology;
  volumes: Volumes;
}

interface Part {
  plugin: string;
  /** In the order of the nodes. */
  scores: ArrayLike<number>;
}

/** Each value as a part of the largest, from 0 to 100; all 0 without any. */
function normalized(values: readonly number[]): number[] {
  const most = Math.max(0, ...values);
  return values.map((v) => (most === 0 ? 0 : Math.trunc((100 * v) / most)));
}

/** `attempt`: undefined where the plugins of the profile's own were not asked about nodes. */
function partsOf(
  info: PodInfo,
  nodes: readonly NodeInfo[],
  {
    cache,
    topology,
    attempt,
    needs,
  }: { cache: Cache; needs: VolumeNeeds | undefined; topology: TopologyRules | undefined; attempt: Attempt | undefined },
): Part[] {
  const { profile, pod } = info;
  const { storageShape } = profile;
  const { columns } = cache;
  const by = (score: (row: number) => number) => nodes.map(({ row }) => score(row));
  const images = imageScores(info, cache);
  const preferred = ({ node }: NodeInfo) => preference(pod.spec.affinity?.nodeAffinity, node!) + preference(profile.addedAffinity, node!);
  const balance = info.bestEffort && !profile.balanced ? () => 0 : balanceScore(profile.balanced ?? ["cpu", "memory"], info, columns);
  const taints = normalized(nodes.map(({ node }) => disliked(node!.spec?.taints ?? [], pod.spec.tolerations ?? [])));
  if (attempt && nodes.length > 0) for (const { plugin } of profile.own.preScore) plugin.preScore!(attempt, nodes.map(stateOf));
  return [
    { plugin: "TaintToleration", scores: taints.map((part) => 100 - part) },
    { plugin: "NodeAffinity", scores: normalized(nodes.map(preferred)) },
    { plugin: "NodeResourcesFit", scores: by(fitScore(profile.fit ?? usualFit, info, columns)) },
    ...(needs && storageShape
      ? [{ plugin: "VolumeBinding", scores: nodes.map(({ node }) => capacityScore(needs.utilization(node!), storageShape)) }]
      : []),
    ...(topology?.scoresOf(Int32Array.from(nodes, ({ row }) => row)) ?? []),
    { plugin: "NodeResourcesBalancedAllocation", scores: by(balance) },
    { plugin: "ImageLocality", scores: by((row) => images?.[row] ?? 0) },
    ...(attempt ? profile.own.score.map((own) => ({ plugin: own.name, scores: ownScores(own, attempt, nodes) })) : []),
  ].filter(({ plugin }) => profile.weight(plugin) > 0);
}

/** A pod that has a node already is looked at as if it had none, and were to come again. */
export async function explain(pod: core.Pod, profile: Profile, { cache, topology, volumes }: Around): Promise<Explanation> {
  const here = pod.spec.nodeName;
  cache.removePod(podKey(pod));
  const { nodeName: _, ...spec } = pod.spec;
  const info = podInfo({ ...pod, spec }, cache.columns, profile);
  new Cycle(cache, () => 0, volumes, topology).run([info], false);
  const rules = topology.rules(info);
  const needs = info.hasClaims ? volumes.needs(info.pod, profile.on.filter) : undefined;
  const limits = info.hasClaims ? volumes.limits(info.pod, profile) : undefined;
  const nodes = [...cache.nodes()].filter((at) => at.node);
  const attempt = newAttempt(info);
  let never: string | undefined;
  for (const { plugin } of profile.own.preFilter) never ??= await plugin.preFilter!(attempt);
  const refused = new Map<NodeInfo, Refusal[]>();
  for (const at of nodes) {
    const own = never === undefined ? await askedRefusal(info, attempt, at) : undefined;
    refused.set(at, [...refusals(info, at, cache, { volumes: needs, limits, topology: rules }), ...(own ? [own] : [])]);
  }
  const left = nodes.filter((at) => refused.get(at)!.length === 0).sort((a, b) => a.row - b.row);
  const parts = partsOf(info, left, { cache, needs, topology: rules, attempt: never === undefined ? attempt : undefined });
  const places = new Map(left.map((at, i) => [at, i]));
  const explained = nodes.map((at): ExplainedNode => {
    const place = places.get(at) ?? -1;
    const scores = place < 0 ? [] : parts.map(({ plugin, scores: all }) => [plugin, all[place]!] as const);
    return {
      name: at.name,
      current: at.name === here,
      refused: refused.get(at)!.flatMap(({ plugin, reasons }) => reasons.map((reason) => ({ plugin, reason }))),
      scores: Object.fromEntries(scores),
      total: place < 0 ? undefined : scores.reduce((sum, [plugin, score]) => sum + score * profile.weight(plugin), 0),
    };
  });
  return {
    pod: podKey(pod),
    schedulerName: profile.schedulerName,
    nowhere: needs?.everywhere ?? never,
    filters: [...profile.on.filter],
    weights: Object.fromEntries(parts.map(({ plugin }) => [plugin, profile.weight(plugin)])),
    nodes: explained.sort((a, b) => (b.total ?? -1) - (a.total ?? -1) || a.name.localeCompare(b.name)),
  };
}
