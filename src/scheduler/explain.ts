// Computes each plugin's filter result and score for a pod on every node.
import type * as core from "../api/gen/core/v1.ts";
import { preferredTermsScore } from "../api/rules/node-affinity.ts";
import { countIntolerablePreferNoSchedule } from "../api/rules/taints.ts";
import type { Cache } from "./cache.ts";
import { Cycle } from "./cycle.ts";
import { type Rejection, rejections } from "./diagnosis.ts";
import type { Attempt } from "./framework/plugin.ts";
import { defaultFit, type Profile } from "./framework/profile.ts";
import { imageScores } from "./image-locality.ts";
import type { NodeInfo } from "./node-info.ts";
import { newAttempt, prepareAndFilter, runScorePlugin, toNodeState } from "./plugin-runner.ts";
import { type PodInfo, podInfo, podKey } from "./pod-info.ts";
import { gateReason } from "./queue.ts";
import { balanceScore, capacityScore, fitScore } from "./resource-scores.ts";
import type { Topology, TopologyRules } from "./topology.ts";
import type { PodVolumes, Volumes } from "./volumes.ts";

export interface ExplainedNode {
  name: string;
  /** Whether the pod is bound to this node. */
  current: boolean;
  /**
   * The filter plugins that rejected the node, with their reasons. Empty if the node is feasible.
   */
  refused: { plugin: string; reason: string }[];
  /** Each plugin's score from 0 to 100, if the node is feasible. */
  scores: Record<string, number>;
  /** The weighted sum of the scores. Undefined if the node is infeasible. */
  total: number | undefined;
}

export interface Explanation {
  pod: string;
  schedulerName: string;
  /** Why a scheduling gate, the pod's group, or a PreEnqueue or PreFilter plugin, rules out all nodes at once. */
  nowhere: string | undefined;
  /** The filter plugins, in execution order. */
  filters: string[];
  /** The weight of each score plugin. */
  weights: Record<string, number>;
  /** Sorted by score, with infeasible nodes last. */
  nodes: ExplainedNode[];
}

export interface ExplainContext {
  cache: Cache;
  topology: Topology;
  volumes: Volumes;
  /** What the pod's group waits for. */
  groupWait?: string | undefined;
}

interface PluginScores {
  plugin: string;
  /** One score per node, in the order of the nodes. */
  scores: ArrayLike<number>;
}

/** Scales the values so that the largest is 100. */
function normalized(values: readonly number[]): number[] {
  const max = Math.max(0, ...values);
  return values.map((v) => (max === 0 ? 0 : Math.trunc((100 * v) / max)));
}

/** `attempt` is undefined if a framework plugin's PreFilter rejected the pod. */
function scoreByPlugin(
  info: PodInfo,
  nodes: readonly NodeInfo[],
  {
    cache,
    topology,
    attempt,
    podVolumes,
  }: {
    cache: Cache;
    podVolumes: PodVolumes | undefined;
    topology: TopologyRules | undefined;
    attempt: Attempt | undefined;
  },
): PluginScores[] {
  const { profile, pod } = info;
  const { storageShape } = profile;
  const { columns } = cache;
  const scoreNodes = (score: (row: number) => number) => nodes.map(({ row }) => score(row));
  const images = imageScores(info, cache);
  const preferred = ({ node }: NodeInfo) =>
    preferredTermsScore(pod.spec.affinity?.nodeAffinity, node!) +
    preferredTermsScore(profile.addedAffinity, node!);
  const balance =
    info.bestEffort && !profile.balancedResources
      ? () => 0
      : balanceScore(profile.balancedResources ?? ["cpu", "memory"], info, columns);
  const taints = normalized(
    nodes.map(({ node }) =>
      countIntolerablePreferNoSchedule(node!.spec?.taints ?? [], pod.spec.tolerations ?? []),
    ),
  );
  if (attempt && nodes.length > 0)
    for (const { plugin } of profile.plugins.preScore)
      plugin.preScore!(attempt, nodes.map(toNodeState));
  return [
    { plugin: "TaintToleration", scores: taints.map((part) => 100 - part) },
    { plugin: "NodeAffinity", scores: normalized(nodes.map(preferred)) },
    {
      plugin: "NodeResourcesFit",
      scores: scoreNodes(fitScore(profile.fitScoring ?? defaultFit, info, columns)),
    },
    ...(podVolumes && storageShape
      ? [
          {
            plugin: "VolumeBinding",
            scores: nodes.map(({ node }) =>
              capacityScore(podVolumes.utilization(node!), storageShape),
            ),
          },
        ]
      : []),
    ...(topology?.scoresByPlugin(Int32Array.from(nodes, ({ row }) => row)) ?? []),
    { plugin: "NodeResourcesBalancedAllocation", scores: scoreNodes(balance) },
    { plugin: "ImageLocality", scores: scoreNodes((row) => images?.[row] ?? 0) },
    ...(attempt
      ? profile.plugins.score.map((custom) => ({
          plugin: custom.name,
          scores: runScorePlugin(custom, attempt, nodes),
        }))
      : []),
  ].filter(({ plugin }) => profile.weight(plugin) > 0);
}

/**
 * A bound pod is evaluated as if it were pending. One that is not yet stored, or whose node is
 * missing, can run only on the node that it names.
 */
export async function explain(
  pod: core.Pod,
  profile: Profile,
  { cache, topology, volumes, groupWait }: ExplainContext,
): Promise<Explanation> {
  const { nodeName, ...spec } = pod.spec;
  const nodes = [...cache.nodes()].filter((nodeInfo) => nodeInfo.node);
  const hasNode = nodes.some(({ name }) => name === nodeName);
  const isBound = hasNode && Boolean(pod.metadata.resourceVersion);
  cache.removePod(podKey(pod));
  // No scheduler sees a pod that names its node, and a kubelet ignores these taints.
  const tolerations: core.Toleration[] = [
    ...(spec.tolerations ?? []),
    { operator: "Exists", effect: "NoSchedule" },
  ];
  const judged = nodeName && !isBound ? { ...pod.spec, tolerations } : spec;
  const info = podInfo({ ...pod, spec: judged }, cache.columns, profile);
  new Cycle(cache, () => 0, volumes, topology).run([info], false);
  const rules = topology.rules(info);
  const podVolumes = info.hasPvcs
    ? volumes.podVolumes(info.pod, profile.enabledPlugins.filter)
    : undefined;
  const limits = info.hasPvcs ? volumes.volumeLimitFilter(info.pod, profile) : undefined;
  const attempt = newAttempt(info);
  let preFilterReason: string | undefined;
  for (const { plugin } of profile.plugins.preFilter)
    preFilterReason ??= await plugin.preFilter!(attempt);
  const rejectionsByNode = new Map<NodeInfo, Rejection[]>();
  for (const nodeInfo of nodes) {
    const custom =
      preFilterReason === undefined ? await prepareAndFilter(info, attempt, nodeInfo) : undefined;
    rejectionsByNode.set(nodeInfo, [
      ...rejections(info, nodeInfo, cache, { volumes: podVolumes, limits, topology: rules }),
      ...(custom ? [custom] : []),
    ]);
  }
  const nowhere =
    nodeName && !hasNode
      ? `its nodeName is ${nodeName}, and there is no such node`
      : (gateReason(info) ?? podVolumes?.preFilterReason ?? preFilterReason ?? groupWait);
  const feasible = nodes
    .filter((nodeInfo) => nowhere === undefined && rejectionsByNode.get(nodeInfo)!.length === 0)
    .sort((a, b) => a.row - b.row);
  const pluginScores = scoreByPlugin(info, feasible, {
    cache,
    podVolumes,
    topology: rules,
    attempt: preFilterReason === undefined ? attempt : undefined,
  });
  const indexes = new Map(feasible.map((nodeInfo, i) => [nodeInfo, i]));
  const explained = nodes.map((nodeInfo): ExplainedNode => {
    const index = indexes.get(nodeInfo) ?? -1;
    const scores =
      index < 0
        ? []
        : pluginScores.map(({ plugin, scores: all }) => [plugin, all[index]!] as const);
    return {
      name: nodeInfo.name,
      current: isBound && nodeInfo.name === nodeName,
      refused: rejectionsByNode
        .get(nodeInfo)!
        .flatMap(({ plugin, reasons }) => reasons.map((reason) => ({ plugin, reason }))),
      scores: Object.fromEntries(scores),
      total:
        index < 0
          ? undefined
          : scores.reduce((sum, [plugin, score]) => sum + score * profile.weight(plugin), 0),
    };
  });
  return {
    pod: podKey(pod),
    schedulerName: profile.schedulerName,
    nowhere,
    filters: [...profile.enabledPlugins.filter],
    weights: Object.fromEntries(pluginScores.map(({ plugin }) => [plugin, profile.weight(plugin)])),
    nodes: explained.sort(
      (a, b) => (b.total ?? -1) - (a.total ?? -1) || a.name.localeCompare(b.name),
    ),
  };
}
