// Caches upstream responses, with negative caching (RFC 2308) and serve-stale (RFC 8767). Callers
// pass the time, in milliseconds.

import { getUint32 } from "../platform/big-endian.ts";
import { LruCache } from "../platform/model/lru-cache.ts";
import { withoutOpt } from "./forwarded-reply.ts";
import { type CacheConfig, disabledCacheConfig, isInZones } from "./model/config.ts";
import { putU32, Rcode, RecordType, type ScannedRecord, scanResponse } from "./wire.ts";

export interface CacheEntry {
  /** The response, without OPT. */
  message: Uint8Array;
  /** The offset of each record's TTL, and its value at `storedAt`. */
  ttls: readonly (readonly [at: number, ttl: number])[];
  negative: boolean;
  storedAt: number;
  expiresAt: number;
  /** The TTL, in seconds, with which the entry is served after it expires. */
  staleTtl: number;
  /**
   * For `prefetch`: the number of recent hits, the time of the last, and whether a prefetch has
   * started.
   */
  hits?: number;
  lastHit?: number;
  isPrefetching?: boolean;
}

/**
 * Caches for at most `ttl` seconds, and serves stale entries for a day. A client waits 1.8 seconds
 * for a fresh response first (RFC 8767, section 5).
 */
export function defaultCacheConfig(ttl: number): CacheConfig {
  const limits = { ttl, min: 0, capacity: 10_000, except: [] };
  return {
    success: limits,
    denial: limits,
    servfailTtl: 5,
    stale: { maxAge: 86_400_000, clientTimeout: 1800, answerTtl: 30 },
  };
}

export const isCachedZone = (name: string, { zones }: CacheConfig): boolean =>
  !zones || isInZones(name, zones);

export class AnswerCache {
  readonly #config: CacheConfig;
  /** As in CoreDNS, "denial" covers NXDOMAIN and NODATA. */
  readonly #success: LruCache<CacheEntry>;
  readonly #denial: LruCache<CacheEntry>;

  constructor(config: CacheConfig) {
    this.#config = config;
    this.#success = new LruCache(config.success.capacity);
    this.#denial = new LruCache(config.denial.capacity);
  }

  get size(): number {
    return this.#success.size + this.#denial.size;
  }

  get sizes(): { success: number; denial: number } {
    return { success: this.#success.size, denial: this.#denial.size };
  }

  /** With `stale`, also returns an expired entry that is within the serve-stale period. */
  get(key: string, now: number, stale = false): CacheEntry | undefined {
    const found = this.#success.get(key) ?? this.#denial.get(key);
    if (!found || now >= found.expiresAt + (stale ? (this.#config.stale?.maxAge ?? 0) : 0))
      return undefined;
    return found;
  }

  /** Records a hit. Returns true once, when the entry should be prefetched. */
  shouldPrefetch(entry: CacheEntry, now: number): boolean {
    const { prefetch } = this.#config;
    if (!prefetch) return false;
    entry.hits = now - (entry.lastHit ?? now) < prefetch.window ? (entry.hits ?? 0) + 1 : 1;
    entry.lastHit = now;
    const threshold = Math.max(
      1000,
      (entry.expiresAt - entry.storedAt) * prefetch.remainingFraction,
    );
    if (entry.hits < prefetch.minHits || entry.expiresAt - now > threshold || entry.isPrefetching)
      return false;
    entry.isPrefetching = true;
    return true;
  }

  /** Expires all entries. They can still be served as stale. */
  expireAll(now: number): void {
    for (const entries of [this.#success, this.#denial])
      for (const [key, entry] of entries.entries())
        if (entry.expiresAt > now) entries.set(key, { ...entry, expiresAt: now });
  }

  /**
   * Builds the entry for a response, and stores it if it is cacheable. Throws a WireError if it is
   * malformed.
   */
  put(key: string, name: string, response: Uint8Array, now: number): CacheEntry {
    const message = withoutOpt(response, scanResponse(response));
    const { records, rcode, truncated } = scanResponse(message);
    const hasAnswer = records.some((r) => r.section === "answer");
    const failed = rcode !== Rcode.NOERROR && rcode !== Rcode.NXDOMAIN;
    const negative = !hasAnswer || rcode === Rcode.NXDOMAIN;
    const ownTtls = records.map(
      (r) => [r.ttlOffset, getUint32(message, r.ttlOffset) & 0x7fffffff] as const,
    );
    const { success, denial, servfailTtl, stale } = isCachedZone(name, this.#config)
      ? this.#config
      : disabledCacheConfig;
    const { ttl, min, capacity, except } = negative ? denial : success;
    const shortest = minTtl(ownTtls, ttl);
    const responseTtl = negative ? negativeTtl(message, records, shortest) : shortest;
    // REFUSED may depend on the moment, as with a rate limit, and says nothing about the name.
    const failureTtl = rcode === Rcode.SERVFAIL || rcode === Rcode.NOTIMP ? servfailTtl : 0;
    const seconds = failed
      ? failureTtl
      : Math.min(ttl, responseTtl === undefined ? 0 : Math.max(min, responseTtl));
    // Clients keep the records for as long as the cache does. Without a cache, they are unchanged.
    const ttls =
      ttl > 0 && responseTtl !== undefined
        ? ownTtls.map(([at]) => [at, seconds] as const)
        : ownTtls;
    const entry: CacheEntry = {
      message,
      ttls,
      negative,
      storedAt: now,
      expiresAt: now + seconds * 1000,
      staleTtl: stale?.answerTtl ?? 0,
    };
    // A failure must not replace an entry that can be served as stale.
    const hasStale = failed && this.get(key, now, true) !== undefined;
    if (seconds > 0 && capacity > 0 && !truncated && !hasStale && !isInZones(name, except)) {
      for (const entries of [this.#success, this.#denial]) entries.delete(key);
      (negative ? this.#denial : this.#success).set(key, entry);
    }
    return entry;
  }
}

function minTtl(ttls: readonly (readonly [number, number])[], max: number): number {
  return Math.min(max, ...ttls.map(([, ttl]) => ttl));
}

/**
 * The smaller of the SOA's TTL and MINIMUM. Undefined without an SOA, which makes the response
 * uncacheable.
 */
function negativeTtl(
  message: Uint8Array,
  records: readonly ScannedRecord[],
  max: number,
): number | undefined {
  const soa = records.find((r) => r.type === RecordType.SOA && r.section === "authority");
  return soa
    ? Math.min(max, getUint32(message, soa.ttlOffset), getUint32(message, soa.end - 4))
    : undefined;
}

/** The remaining TTLs, or the stale TTL if the entry has expired. */
export function ttlsAt(entry: CacheEntry, now: number): [at: number, ttl: number][] {
  const elapsed = Math.floor((now - entry.storedAt) / 1000);
  // An entry without a lifetime was never cached: it is a fresh response, such as one with a TTL
  // of 0.
  const stale = now >= entry.expiresAt && entry.expiresAt > entry.storedAt;
  return entry.ttls.map(([at, ttl]) => [at, stale ? entry.staleTtl : Math.max(0, ttl - elapsed)]);
}

/** Brings the TTLs of one of the server's own responses, in place, within the cache's limits. */
export function clampTtls(response: Uint8Array, { success, denial }: CacheConfig): void {
  const { records, rcode } = scanResponse(response);
  const isPositive = rcode === Rcode.NOERROR && records[0]?.section === "answer";
  const { ttl, min } = isPositive ? success : denial;
  for (const { type, ttlOffset } of records)
    if (ttl > 0 && type !== RecordType.OPT)
      putU32(response, ttlOffset, Math.min(Math.max(getUint32(response, ttlOffset), min), ttl));
}
