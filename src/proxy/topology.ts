// Filters endpoints by their topology hints (k8s.io/kubernetes/pkg/proxy/topology.go).
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as discoveryV1 from "../api/gen/discovery/v1.ts";

/** The node on which the proxy runs. */
export interface LocalNode {
  node: string;
  /** The node's zone, or undefined while it has no zone label. */
  zone?: string | undefined;
  addresses?: readonly string[];
}

interface Hinted {
  hints?: discoveryV1.EndpointHints | undefined;
}

/**
 * Returns the endpoints that are hinted for this node, else those for its zone, else all. A kind of
 * hint is used only if every endpoint has one.
 */
export function filterByHints<E extends Hinted>(
  ready: readonly E[],
  { node, zone }: LocalNode,
): readonly E[] {
  const isFor = (list: readonly { name: string }[] | undefined, name: string | undefined) =>
    list?.some((l) => l.name === name) ?? false;
  if (ready.every((e) => e.hints?.forNodes?.length)) {
    const forNode = ready.filter((e) => isFor(e.hints?.forNodes, node));
    if (forNode.length > 0) return forNode;
  }
  if (ready.every((e) => e.hints?.forZones?.length)) {
    const sameZone = ready.filter((e) => isFor(e.hints?.forZones, zone));
    if (sameZone.length > 0) return sameZone;
  }
  return ready;
}

/**
 * A node's InternalIPs, or its ExternalIPs of a family without one. A `bindAddress` other than the
 * wildcard replaces those of its family.
 */
export function nodeIPsOf({ status }: coreV1.Node, bindAddress: string): string[] {
  const ofType = (wanted: string): string[] =>
    (status?.addresses ?? []).filter(({ type }) => type === wanted).map(({ address }) => address);
  const withOtherFamilies = (first: string[], rest: string[]): string[] => [
    ...first,
    ...rest.filter((ip) => first.every((each) => each.includes(":") !== ip.includes(":"))),
  ];
  const all = withOtherFamilies(ofType("InternalIP"), ofType("ExternalIP"));
  return bindAddress === "0.0.0.0" || bindAddress === "::"
    ? all
    : withOtherFamilies([bindAddress], all);
}
