// How a new connection to a Service gets its endpoint: at random, or by Maglev consistent hashing.
import type * as coreV1 from "../api/gen/core/v1.ts";
import { tableSize } from "../network/maglev/maglev.ts";
import { LOAD_BALANCING_ANNOTATION, type LoadBalancing, loadBalancingModes } from "./settings.ts";

export const hashes = ["flow-hash", "client-hash"] as const;
export type Hash = (typeof hashes)[number];

const annotationOf = (service: coreV1.Service): string | undefined => service.metadata.annotations?.[LOAD_BALANCING_ANNOTATION];

/** The mode that a Service's annotation names; `fallback` without a valid one. */
export function loadBalancingOf(service: coreV1.Service, fallback: LoadBalancing): LoadBalancing {
  return loadBalancingModes.find((mode) => mode === annotationOf(service)) ?? fallback;
}

/** The message for an invalid annotation; undefined for a valid or absent one. */
export function annotationProblem(service: coreV1.Service, fallback: LoadBalancing): string | undefined {
  const value = annotationOf(service);
  if (value === undefined || value === loadBalancingOf(service, fallback)) return undefined;
  const quoted = JSON.stringify(value.slice(0, 64));
  return `Annotation ${LOAD_BALANCING_ANNOTATION} is ${quoted}, but must be one of ${loadBalancingModes.join(", ")}; using ${fallback}`;
}

/**
 * The hash of a mode; undefined for a random choice.
 * @param external for node ports, external IPs and load balancer IPs, where a flow may move to another node
 */
export function hashFor(mode: LoadBalancing, external: boolean): Hash | undefined {
  if (mode === "auto") return external ? "flow-hash" : undefined;
  return mode === "random" ? undefined : mode;
}

/**
 * The slots of a Maglev table. A change of size remaps most keys. Conntrack hides that from flows, but not from a
 * client's next connection, so a table for clients starts with room for 25 endpoints.
 */
export const slotCount = (hash: Hash, endpoints: number): number =>
  endpoints === 1 ? 1 : tableSize(hash === "client-hash" ? Math.max(endpoints, 25) : endpoints);

/**
 * The nftables expression for a packet's slot in a Maglev table. Nodes must agree on it, so it leaves out
 * the destination, which for a node port is each node's own, and has a seed, which the kernel would draw at random.
 */
export const slotExpression = (ip: "ip" | "ip6", hash: Hash, slots: number): string =>
  `jhash ${ip} saddr${hash === "flow-hash" ? " . th sport" : ""} mod ${slots} seed 0x6b756275`;
