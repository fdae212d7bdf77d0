// Selects how a Service's new connections are balanced: at random, or by Maglev consistent hashing.

import type * as coreV1 from "../api/gen/core/v1.ts";
import type { Hash } from "../network/maglev/maglev.ts";
import type { OptionalExpression } from "../network/nft-expressions.ts";
import { LOAD_BALANCING_ANNOTATION, type LoadBalancing, loadBalancingModes } from "./settings.ts";

const annotationOf = (service: coreV1.Service): string | undefined =>
  service.metadata.annotations?.[LOAD_BALANCING_ANNOTATION];

/**
 * Returns the load balancing mode from the Service's annotation, or `fallback` if the annotation is
 * absent or invalid.
 */
export function loadBalancingOf(service: coreV1.Service, fallback: LoadBalancing): LoadBalancing {
  return loadBalancingModes.find((mode) => mode === annotationOf(service)) ?? fallback;
}

/** The message for an invalid annotation; undefined for a valid or absent one. */
export function annotationError(
  service: coreV1.Service,
  fallback: LoadBalancing,
): string | undefined {
  const value = annotationOf(service);
  if (value === undefined || value === loadBalancingOf(service, fallback)) return undefined;
  const quoted = JSON.stringify(value.slice(0, 64));
  return `Annotation ${LOAD_BALANCING_ANNOTATION} is ${quoted}, but must be one of ${loadBalancingModes.join(", ")}; using ${fallback}`;
}

/**
 * Returns the hash that a load balancing mode uses, or undefined if endpoints are chosen at random.
 * @param external for node ports, external IPs and load balancer IPs, where a flow may move to
 *   another node
 */
export function hashFor(mode: LoadBalancing, external: boolean): Hash | undefined {
  if (mode === "auto") return external ? "flow-hash" : undefined;
  return mode === "random" ? undefined : mode;
}

/**
 * Returns the nftables expression for a packet's slot in a Maglev table. All nodes must compute the
 * same slot. So the hash omits the destination, which differs between nodes for a NodePort, and has
 * a fixed seed instead of the kernel's random one.
 */
export const slotExpression = (ip: "ip" | "ip6", hash: Hash, slots: number): string =>
  `jhash ${ip} saddr${hash === "flow-hash" ? " . th sport" : ""} mod ${slots} seed 0x6b756275`;

/**
 * Returns the nftables expression for a random number below `count`. Without numgen, only a hash
 * can scale a number to a range.
 */
export const randomExpression = (count: number, missing: readonly OptionalExpression[]): string =>
  missing.includes("numgen") ? `jhash meta random mod ${count}` : `numgen random mod ${count}`;
