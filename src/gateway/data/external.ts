// Backends outside the cluster: ExternalName Services and authentication servers.
import type { LookupAddress } from "node:dns";
import { isIP } from "node:net";
import { LruCache } from "../../platform/model/lru-cache.ts";
import { lookup } from "../../platform/runtime/lookup.ts";
import { fieldValue } from "../../rpc/model/fields.ts";
import { isLocalAddress } from "../model/local-addresses.ts";
import { setHeaders } from "./filters.ts";

/** Returns the addresses of a host. */
export type Resolver = (host: string) => Promise<readonly string[]>;

const ADDRESS_LIFETIME = 30_000;
const FAILURE_LIFETIME = 1000;
const MAX_HOPS = 8;
const addresses = new LruCache<Promise<readonly string[]>>(1000);

const lookUp: Resolver = (host) =>
  new Promise((resolve, reject) =>
    lookup(host, { all: true }, (error, found) =>
      error ? reject(error) : resolve((found as LookupAddress[]).map(({ address }) => address)),
    ),
  );

export const systemResolver: Resolver = async (host) => {
  const known = isIP(host) ? [host] : addresses.get(host);
  if (known) return known;
  const found = addresses.set(host, lookUp(host), ADDRESS_LIFETIME);
  found.catch(() => void addresses.set(host, found, FAILURE_LIFETIME).catch(() => {}));
  return found;
};

/** Puts the addresses of one IP family first, because a pod may have no route to the others. */
export const preferringFamilyOf =
  (ip: string, resolve: Resolver): Resolver =>
  async (host) => {
    const rank = (address: string): number => Number(isIP(address) !== isIP(ip));
    return (await resolve(host)).toSorted((a, b) => rank(a) - rank(b));
  };

/**
 * The address to connect to. The connection uses the result, not the name, so DNS cannot answer
 * differently after the check.
 * @param attempt selects among several addresses
 */
export async function resolveNonLocalAddress(
  resolve: Resolver,
  host: string,
  attempt: number,
): Promise<string> {
  const permitted = (await resolve(host)).filter((address) => !isLocalAddress(address));
  if (permitted.length === 0) throw new Error(`${host} has only loopback or link-local addresses`);
  return permitted[attempt % permitted.length]!;
}

/**
 * Counts this hop in CDN-Loop (RFC 8586), because the server may be the gateway itself. Returns
 * undefined for a loop.
 */
export function withCdnLoopHeader(headers: readonly string[]): string[] | undefined {
  const hops = fieldValue(headers, "cdn-loop");
  if (hops && hops.split("kubun").length > MAX_HOPS) return undefined;
  return setHeaders(headers, ["cdn-loop", hops ? `${hops}, kubun` : "kubun"]);
}
