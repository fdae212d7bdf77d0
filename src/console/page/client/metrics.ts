// CPU and memory usage of pods and nodes, from metrics.k8s.io.
import type { NodeMetrics, PodMetrics } from "../../../api/gen/metrics/v1beta1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { totalOf, type Usage, usageOf } from "../../../api/rules/machines.ts";
import { pathOf } from "../model/kind.ts";
import { type ListQuery, list, usePolled } from "./objects.ts";

/** Milliseconds. */
const PERIOD = 10_000;

export const usageKey = ({
  namespace = "",
  name,
}: Pick<KubeObject["metadata"], "namespace" | "name">): string => `${namespace}/${name}`;

async function load(
  plural: string,
  namespace: string | undefined,
  query: ListQuery,
  signal: AbortSignal,
): Promise<Map<string, Usage>> {
  const path = pathOf(
    { group: "metrics.k8s.io", version: "v1beta1", plural, namespaced: plural === "pods" },
    namespace,
  );
  const items = await list<NodeMetrics | PodMetrics>(path, query, signal);
  const used = (item: NodeMetrics | PodMetrics) =>
    "usage" in item
      ? usageOf(item.usage)
      : totalOf(((item as PodMetrics).containers ?? []).map(({ usage }) => usageOf(usage)));
  return new Map(items.map((item) => [usageKey(item.metadata), used(item)]));
}

/**
 * Returns usage keyed by `usageKey`. It is undefined for kinds other than pods and nodes, if there
 * are no metrics, or if the user may not read them.
 */
export function useUsage(
  kind: string,
  namespace?: string,
  query: ListQuery = {},
): ReadonlyMap<string, Usage> | undefined {
  const isMeasured = kind === "pods" || kind === "nodes";
  const poll = async (signal: AbortSignal) =>
    isMeasured ? load(kind, namespace, query, signal) : undefined;
  return usePolled(
    poll,
    [kind, namespace, JSON.stringify(query)],
    PERIOD,
    (usage) => usage?.size ?? 0,
  ).value;
}
