// The export rules that apply regardless of filters (RFC 4271 section 5.1, RFC 4456, RFC 1997).
import { type Attributes, Community, prependAsPath } from "../model/attributes.ts";
import { type Family, IPV4 } from "../model/family.ts";
import { DEFAULT_LOCAL_PREF, type Source } from "../rib/decision.ts";

export interface Recipient {
  /** Whether the recipient is an iBGP peer. */
  internal: boolean;
  /** Whether the recipient is a route reflector client. */
  isReflectorClient: boolean;
  as: number;
  identifier: number;
  /**
   * When the next hop is set to this host: always ("self"), for local routes only ("keep"), or for
   * local routes and eBGP peers ("auto").
   */
  nextHop: "auto" | "self" | "keep";
}

export interface LocalRouter {
  as: number;
  identifier: number;
  /** The route reflector cluster ID. */
  clusterId: number;
  /** This host's next hop addresses, by family. */
  addresses: readonly [Uint8Array | undefined, Uint8Array | undefined];
}

/**
 * A route learned over iBGP is exported to another iBGP peer only if one of the two peers is a
 * route reflector client.
 */
export function mayExport(source: Source, to: Recipient): boolean {
  return (
    !to.internal || source.kind !== "internal" || source.isReflectorClient || to.isReflectorClient
  );
}

/**
 * Returns the attributes to send to the peer.
 * @param address the local address, used as the next hop
 */
export function exportedAttributes(
  a: Attributes,
  source: Source,
  to: Recipient,
  self: LocalRouter,
  address: Uint8Array | undefined,
): Attributes | undefined {
  if (!mayExport(source, to)) return undefined;
  if (a.communities?.includes(Community.noAdvertise)) return undefined;
  if (
    !to.internal &&
    a.communities?.some((c) => c === Community.noExport || c === Community.noExportSubconfed)
  )
    return undefined;
  const isLocalRoute = a.nextHop.length === 0;
  const isNextHopSelf =
    isLocalRoute || to.nextHop === "self" || (to.nextHop === "auto" && !to.internal);
  const nextHop = isNextHopSelf ? address : a.nextHop;
  if (!nextHop) return undefined;
  const { localPref, originatorId, clusterList, med, priority: _, ...common } = a;
  if (!to.internal) {
    // A received MED is not propagated to another AS.
    const ownMed = source.kind === "local" && med !== undefined ? { med } : {};
    return { ...common, ...ownMed, nextHop, asPath: prependAsPath(a.asPath, [self.as]) };
  }
  const internal = {
    ...common,
    ...(med === undefined ? {} : { med }),
    nextHop,
    localPref: localPref ?? DEFAULT_LOCAL_PREF,
  };
  if (source.kind !== "internal") return internal;
  const originator = originatorId ?? source.identifier;
  if (originator === to.identifier) return undefined;
  return {
    ...internal,
    originatorId: originator,
    clusterList: [self.clusterId, ...(clusterList ?? [])],
  };
}

/** Whether a route may be sent with this next hop. */
export const isValidNextHop = (
  family: Family,
  { nextHop }: Attributes,
  extendedNextHop: boolean,
): boolean => (family === IPV4 ? nextHop.length === 4 || extendedNextHop : nextHop.length !== 4);
