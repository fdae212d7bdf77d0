// Best path selection (RFC 4271 section 9.1.2.2, and RFC 4456 section 9 for reflection).
import { type Attributes, neighborAs, pathLength } from "../model/attributes.ts";

/** The origin of a route. */
export interface Source {
  /** Whether the route is local, external (eBGP) or internal (iBGP). */
  readonly kind: "local" | "external" | "internal";
  /** The peer's BGP Identifier. */
  readonly identifier: number;
  readonly address: Uint8Array;
  /** Whether the peer is a route reflector client (RFC 4456). */
  readonly isReflectorClient: boolean;
}

export interface Candidate {
  attributes: Attributes;
  source: Source;
  /** The IGP cost of the next hop. */
  cost: number;
}

export const DEFAULT_LOCAL_PREF = 100;

/** Keeps the candidates for which `measure` is the least. */
function keepLowest<C>(candidates: C[], measure: (candidate: C) => number): C[] {
  if (candidates.length < 2) return candidates;
  let best = Number.POSITIVE_INFINITY;
  const measures = candidates.map((c) => {
    const m = measure(c);
    if (m < best) best = m;
    return m;
  });
  return candidates.filter((_, i) => measures[i] === best);
}

/** MED is only comparable among routes from the same neighbouring AS. */
function keepLowestMed<C extends Candidate>(candidates: C[]): C[] {
  if (candidates.length < 2) return candidates;
  const best = new Map<number, number>();
  for (const { attributes: a } of candidates) {
    const [as, med] = [neighborAs(a.asPath), a.med ?? 0];
    best.set(as, Math.min(best.get(as) ?? med, med));
  }
  return candidates.filter(({ attributes: a }) => (a.med ?? 0) === best.get(neighborAs(a.asPath)));
}

const sourceRank = { local: 0, external: 1, internal: 2 } as const;

/**
 * Returns the best candidate, followed by those that are equal before the final tie-breakers and
 * can be used for ECMP.
 * @param candidates at least one
 */
export function selectBestPaths<C extends Candidate>(candidates: C[]): C[] {
  if (candidates.length === 1) return candidates;
  let remaining = keepLowest(candidates, (c) => (c.source.kind === "local" ? 0 : 1));
  remaining = keepLowest(remaining, (c) => -(c.attributes.localPref ?? DEFAULT_LOCAL_PREF));
  remaining = keepLowest(remaining, (c) => pathLength(c.attributes.asPath));
  remaining = keepLowest(remaining, (c) => c.attributes.origin);
  remaining = keepLowestMed(remaining);
  remaining = keepLowest(remaining, (c) => sourceRank[c.source.kind]);
  const equal = keepLowest(remaining, (c) => c.cost);
  remaining = keepLowest(equal, (c) => c.attributes.originatorId ?? c.source.identifier);
  remaining = keepLowest(remaining, (c) => c.attributes.clusterList?.length ?? 0);
  const best = remaining.reduce((a, b) =>
    Buffer.compare(b.source.address, a.source.address) < 0 ? b : a,
  );
  return equal.length === 1 ? equal : [best, ...equal.filter((c) => c !== best)];
}
