// Hints of `service.kubernetes.io/topology-mode: Auto`: each zone gets endpoints
// in proportion to its CPUs (k8s.io/endpointslice/topologycache).

import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../api/gen/discovery/v1.ts";
import { toMilli } from "../../api/quantity.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { ZONE_LABEL } from "../../api/rules/well-known.ts";
import { sum } from "../../platform/sum.ts";

/** An endpoint may receive this fraction more traffic than its even share. */
const OVERLOAD_THRESHOLD = 0.2;

/**
 * The annotations that enable hints. OLD_MODE was deprecated in 1.27, but takes precedence if both
 * are set.
 */
const MODE = "service.kubernetes.io/topology-mode";
const OLD_MODE = "service.kubernetes.io/topology-aware-hints";

/** Nodes with these roles do not count, because they run no client workloads. */
const excludedRoles = ["node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master"];

export function hintsEnabled({ metadata }: coreV1.Service): boolean {
  const mode = metadata.annotations?.[OLD_MODE] ?? metadata.annotations?.[MODE];
  return mode === "Auto" || mode === "auto";
}

/**
 * Each zone's fraction of the CPUs. Undefined with fewer than two zones, or if a node lacks a zone
 * or allocatable CPU.
 */
export function zoneCpuRatios(
  nodes: readonly coreV1.Node[],
): ReadonlyMap<string, number> | undefined {
  const cpus = new Map<string, number>();
  let total = 0;
  for (const node of nodes) {
    const { labels = {} } = node.metadata;
    if (excludedRoles.some((role) => role in labels) || !isReady(node)) continue;
    const zone = labels[ZONE_LABEL];
    const cpu = toMilli(node.status?.allocatable?.cpu ?? "0");
    if (!zone || cpu === 0) return undefined;
    cpus.set(zone, (cpus.get(zone) ?? 0) + cpu);
    total += cpu;
  }
  return cpus.size < 2 ? undefined : new Map([...cpus].map(([zone, cpu]) => [zone, cpu / total]));
}

export interface Candidate {
  key: string;
  zone: string | undefined;
  /** The zone of the endpoint's current hint. */
  hint: string | undefined;
}

/** Returns each endpoint's hinted zone by key, or the reason why hints are disabled. */
export function allocateZones(
  ready: readonly Candidate[],
  cpuRatios: ReadonlyMap<string, number> | undefined,
): ReadonlyMap<string, string> | string {
  if (!cpuRatios)
    return "Insufficient Node information: allocatable CPU or zone not specified on one or more nodes";
  const detail = `(${ready.length} endpoints, ${cpuRatios.size} zones)`;
  if (cpuRatios.size > ready.length) return `Insufficient number of endpoints ${detail}`;
  const minimum = new Map(
    [...cpuRatios].map(([zone, ratio]) => [
      zone,
      Math.ceil((ratio * ready.length) / (1 + OVERLOAD_THRESHOLD)),
    ]),
  );
  const spare = ready.length - sum(minimum.values());
  if (spare < 0)
    return `Unable to allocate minimum required endpoints to each zone without exceeding overload threshold ${detail}`;
  if (ready.some((e) => !e.zone)) return "One or more endpoints do not have a zone specified";

  // Keep the current hints unless a zone is overloaded: each change costs a write and moves
  // connections.
  const before = new Map(
    ready.map((e) => [e.key, e.hint && cpuRatios.has(e.hint) ? e.hint : e.zone!]),
  );
  const previousCounts = count(before.values());
  if (
    [...minimum].every(
      ([zone, n]) =>
        (previousCounts.get(zone) ?? 0) >= n && (previousCounts.get(zone) ?? 0) <= n + spare,
    )
  )
    return before;

  const hints = new Map(ready.map((e) => [e.key, e.zone!]));
  const { giving, receiving } = getGivingAndReceivingZones(
    count(hints.values()),
    new Map(
      [...cpuRatios].map(([zone, ratio]) => [
        zone,
        Math.max(ratio * ready.length, minimum.get(zone)!),
      ]),
    ),
  );
  for (const { key, zone } of ready) {
    const [to] = [...receiving].find(([, n]) => n > 0) ?? [];
    if (to === undefined || (giving.get(zone!) ?? 0) === 0) continue;
    hints.set(key, to);
    giving.set(zone!, giving.get(zone!)! - 1);
    receiving.set(to, receiving.get(to)! - 1);
  }
  return hints;
}

/**
 * Computes how many endpoints each zone with a surplus gives away, and how many each zone with a
 * deficit receives.
 */
function getGivingAndReceivingZones(
  actual: ReadonlyMap<string, number>,
  target: ReadonlyMap<string, number>,
) {
  const over = new Map([...target].map(([zone, n]) => [zone, (actual.get(zone) ?? 0) - n]));
  const under = new Map([...over].map(([zone, n]) => [zone, -n]));
  const giving = new Map<string, number>();
  const receiving = new Map<string, number>();
  for (;;) {
    const [from, surplus] = largest(over);
    const [to, deficit] = largest(under);
    if ((surplus < 1 && deficit < 1) || surplus < 0.5 || deficit < 0.5)
      return { giving, receiving };
    giving.set(from, (giving.get(from) ?? 0) + 1);
    receiving.set(to, (receiving.get(to) ?? 0) + 1);
    over.set(from, surplus - 1);
    under.set(to, deficit - 1);
  }
}

/** Ties are broken by name, so that every sync gives the same result. */
const largest = (zones: ReadonlyMap<string, number>): [zone: string, n: number] =>
  [...zones].sort(([a, m], [b, n]) => n - m || (a < b ? -1 : 1))[0] ?? ["", 0];

function count(zones: Iterable<string>): Map<string, number> {
  const counts = new Map<string, number>();
  for (const zone of zones) counts.set(zone, (counts.get(zone) ?? 0) + 1);
  return counts;
}

export const hintedZone = (endpoint: discoveryV1.Endpoint): string | undefined =>
  endpoint.hints?.forZones?.[0]?.name;
