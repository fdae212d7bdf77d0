// What other servers answered, for as long as it holds and, while they are away,
// a day longer (RFC 2308, 8767). A core: it is told the time, in milliseconds.
import { type CacheConfig, isWithin } from "./model/config.ts";
import { Rcode, RecordType, type ScannedRecord, scan, u32, withoutOpt } from "./wire.ts";

export interface Cached {
  /** The response, without OPT. */
  message: Uint8Array;
  /** Where records have their TTL, and the one they came with. */
  ttls: readonly (readonly [at: number, ttl: number])[];
  negative: boolean;
  stored: number;
  /** When it ends, in milliseconds. */
  expires: number;
  /** Seconds that it is given with after that. */
  staleTtl: number;
  /** For `prefetch`: how often it was given without a long gap, when it was last, and whether it is asked for anew. */
  uses?: number;
  used?: number;
  renewed?: boolean;
}

/**
 * How answers are kept where nobody says more: for `ttl` seconds at most, and for a day while
 * no resolver answers. A client waits 1.8 seconds before it gets an old one (RFC 8767, section 5).
 */
export function usualCache(ttl: number): CacheConfig {
  const keeping = { ttl, min: 0, capacity: 10_000, except: [] };
  return { success: keeping, denial: keeping, failure: 5, stale: { for: 86_400_000, patience: 1800, answerTtl: 30 } };
}

export class AnswerCache {
  readonly #config: CacheConfig;
  /** Answers that are there, and those that a name is not there or has no such record. */
  readonly #success = new Map<string, Cached>();
  readonly #denial = new Map<string, Cached>();

  constructor(config: CacheConfig) {
    this.#config = config;
  }

  get size(): number {
    return this.#success.size + this.#denial.size;
  }

  get sizes(): { success: number; denial: number } {
    return { success: this.#success.size, denial: this.#denial.size };
  }

  /** An answer that still holds, or with `stale` one that did; undefined for none. */
  get(key: string, now: number, stale = false): Cached | undefined {
    const found = this.#success.get(key) ?? this.#denial.get(key);
    if (!found || now >= found.expires + (stale ? (this.#config.stale?.for ?? 0) : 0)) return undefined;
    return found;
  }

  /** Notes that an answer was given; true where it is time to ask for it anew, once. */
  use(entry: Cached, now: number): boolean {
    const { prefetch } = this.#config;
    if (!prefetch) return false;
    entry.uses = now - (entry.used ?? now) < prefetch.within ? (entry.uses ?? 0) + 1 : 1;
    entry.used = now;
    const left = Math.max(1000, (entry.expires - entry.stored) * prefetch.left);
    if (entry.uses < prefetch.amount || entry.expires - now > left || entry.renewed) return false;
    entry.renewed = true;
    return true;
  }

  /** Ends what holds still: it may be asked for anew, and goes out only where nobody answers. */
  expire(now: number): void {
    for (const entries of [this.#success, this.#denial])
      for (const [key, entry] of entries) if (entry.expires > now) entries.set(key, { ...entry, expires: now });
  }

  /** Keeps a response to a question about a name, and returns it as it is kept. Throws a WireError when it is malformed. */
  put(key: string, name: string, response: Uint8Array, now: number): Cached {
    const message = withoutOpt(response, scan(response));
    const { records, rcode, truncated } = scan(message);
    const answered = records.some((r) => r.section === "answer");
    const failed = rcode !== Rcode.NOERROR && rcode !== Rcode.NXDOMAIN;
    const negative = !answered || rcode === Rcode.NXDOMAIN;
    const ttls = records.map((r) => [r.ttlAt, u32(message, r.ttlAt) & 0x7fffffff] as const);
    const { success, denial, failure, stale } = this.#config;
    const { ttl, min, capacity, except } = negative ? denial : success;
    const told = negative ? negativeTtl(message, records, ttl) : least(ttls, ttl);
    const seconds = failed ? failure : Math.min(ttl, told === undefined ? 0 : Math.max(min, told));
    const entry: Cached = { message, ttls, negative, stored: now, expires: now + seconds * 1000, staleTtl: stale?.answerTtl ?? 0 };
    // A failure must not push out what may be given while it lasts.
    const keeps = failed && this.get(key, now, true) !== undefined;
    if (seconds > 0 && capacity > 0 && !truncated && !keeps && !isWithin(name, except)) {
      for (const entries of [this.#success, this.#denial]) entries.delete(key);
      const entries = negative ? this.#denial : this.#success;
      entries.set(key, entry);
      if (entries.size > capacity) entries.delete(entries.keys().next().value!);
    }
    return entry;
  }
}

function least(ttls: readonly (readonly [number, number])[], most: number): number {
  return Math.min(most, ...ttls.map(([, ttl]) => ttl));
}

/** The SOA's TTL or its minimum, whichever ends first; undefined without SOA, as nothing may be kept then. */
function negativeTtl(message: Uint8Array, records: readonly ScannedRecord[], most: number): number | undefined {
  const soa = records.find((r) => r.type === RecordType.SOA && r.section === "authority");
  return soa ? Math.min(most, u32(message, soa.ttlAt), u32(message, soa.end - 4)) : undefined;
}

/** The TTLs as they are now: what is left, or a short time when the answer is past its end. */
export function ttlsAt(entry: Cached, now: number): [at: number, ttl: number][] {
  const passed = Math.floor((now - entry.stored) / 1000);
  const stale = now >= entry.expires;
  return entry.ttls.map(([at, ttl]) => [at, stale ? entry.staleTtl : Math.max(0, ttl - passed)]);
}
