// The forward and cache plugins: sends queries to upstream servers, merges identical concurrent
// queries, and serves stale responses while the servers are down.
import type { Logger } from "../platform/log.ts";
import { waitAtMost } from "../platform/time/wait.ts";
import { AnswerCache, type CacheEntry } from "./cache.ts";
import { exchange, type Question } from "./exchange.ts";
import type { Metrics } from "./metrics.ts";
import type { CacheConfig, ForwardConfig } from "./model/config.ts";
import type { UpstreamAddress } from "./model/upstream.ts";
import { Upstreams } from "./upstreams.ts";
import { Rcode } from "./wire.ts";

export interface ForwarderOptions {
  /** Returns the upstream servers in order. Called for each query. */
  upstreams(now: number): readonly UpstreamAddress[];
  cache: CacheConfig;
  policy?: ForwardConfig["policy"];
  /** Queries beyond this many in flight are refused. */
  maxConcurrent: number;
  /**
   * Milliseconds after which the next attempt begins. Each waits twice as long for its response.
   * Default: 1500.
   */
  timeout?: number;
  metrics: Metrics;
  now?: () => number;
  log?: Logger;
}

const ROUNDS = 2;
/** Milliseconds for which a failed query is reported, unless a later one succeeds. */
const FAILURE_LIFETIME = 60_000;

export type ForwardResult =
  { cached: CacheEntry; stale: boolean; hit: boolean } | { rcode: number };

/** One query to one server. */
interface Attempt {
  upstream: UpstreamAddress;
  /** Whether the next attempt has begun without waiting for this one. */
  isOverdue: boolean;
  /** Whether the server's health already accounts for it. */
  isJudged: boolean;
}

export class Forwarder {
  readonly #options: ForwarderOptions;
  readonly #cache: AnswerCache;
  readonly #now: () => number;
  readonly #upstreams: Upstreams;
  readonly #inFlight = new Map<string, Promise<CacheEntry | undefined>>();
  #lastFailure: { at: number; text: string } | undefined;

  constructor(options: ForwarderOptions) {
    this.#options = options;
    this.#cache = new AnswerCache(options.cache);
    this.#now = options.now ?? Date.now;
    this.#upstreams = new Upstreams({
      list: options.upstreams,
      policy: options.policy,
      onChange: () => this.#cache.expireAll(this.#now()),
      now: this.#now,
      log: options.log,
    });
  }

  get cache(): Pick<AnswerCache, "sizes"> {
    return this.#cache;
  }

  /** Why no upstream server answers, if a client's query has recently shown that. */
  get problem(): string | undefined {
    const failure = this.#lastFailure;
    const isRecent = failure && this.#now() - failure.at < FAILURE_LIFETIME;
    return isRecent && this.#upstreams.allDown() ? failure.text : undefined;
  }

  /** Returns the cache entry if it has not expired. */
  cached(key: string): CacheEntry | undefined {
    this.#upstreams.refresh();
    return this.#cache.get(key, this.#now());
  }

  /** `key` is the query's case-insensitive cache key. */
  async resolve(key: string, name: string, question: Question): Promise<ForwardResult> {
    const { metrics, maxConcurrent, cache } = this.#options;
    const fresh = this.cached(key);
    if (fresh) {
      metrics.recordCacheHit(fresh.negative);
      if (this.#cache.shouldPrefetch(fresh, this.#now()) && this.#inFlight.size < maxConcurrent)
        void this.#singleFlight(key, name, question);
      return { cached: fresh, stale: false, hit: true };
    }
    metrics.recordCacheMiss();
    const stale = this.#cache.get(key, this.#now(), true);
    if (!this.#inFlight.has(key) && this.#inFlight.size >= maxConcurrent) {
      metrics.recordMaxConcurrentReject();
      return stale ? this.#serveStale(stale) : { rcode: Rcode.REFUSED };
    }
    const pending = this.#singleFlight(key, name, question);
    if (!stale) {
      const cached = await pending;
      return cached ? { cached, stale: false, hit: false } : { rcode: Rcode.SERVFAIL };
    }
    // If all upstream servers are down, serve the stale entry at once. The query still refreshes
    // it.
    const timeout = this.#upstreams.allDown() ? 0 : (cache.stale?.clientTimeout ?? 0);
    if (timeout === 0) return this.#serveStale(stale);
    const answer = await waitAtMost(pending, timeout);
    return answer && isFinal(answer.message)
      ? { cached: answer, stale: false, hit: false }
      : this.#serveStale(stale);
  }

  #serveStale(cached: CacheEntry): ForwardResult {
    this.#options.metrics.recordServedStale();
    return { cached, stale: true, hit: true };
  }

  /** Joins an identical query in flight, or starts one. */
  #singleFlight(key: string, name: string, question: Question): Promise<CacheEntry | undefined> {
    return this.#inFlight.getOrInsertComputed(key, () =>
      this.#queryUpstreams(key, name, question).finally(() => this.#inFlight.delete(key)),
    );
  }

  /**
   * Asks the servers in turn. One that is slow keeps its chance while the next is asked, and the
   * first final response counts.
   */
  async #queryUpstreams(
    key: string,
    name: string,
    question: Question,
  ): Promise<CacheEntry | undefined> {
    if (!this.#upstreams.hasUsable())
      this.#lastFailure = {
        at: this.#now(),
        text: "there is no upstream server, other than one that forwards back to the cluster",
      };
    const retryDelay = this.#options.timeout ?? 1500;
    const open = new Set<Attempt>();
    let final: Uint8Array | undefined;
    let failure: Uint8Array | undefined;
    let wake = (): void => {};
    const onResponse = (attempt: Attempt, response: Uint8Array | undefined): void => {
      open.delete(attempt);
      // After an error such as SERVFAIL or REFUSED, another server may know the answer.
      if (response && isFinal(response)) final ??= response;
      else failure = response ?? failure;
      if (final) this.#demoteSlower(open, attempt);
      wake();
    };
    const nextEvent = (): Promise<void> => new Promise((resolve) => (wake = resolve));
    for (let round = 0; round < ROUNDS && !final && !failure; round++) {
      for (const upstream of this.#upstreams.inOrder()) {
        const attempt: Attempt = { upstream, isOverdue: false, isJudged: false };
        open.add(attempt);
        const timer = setTimeout(() => {
          attempt.isOverdue = true;
          wake();
        }, retryDelay);
        void this.#exchange(attempt, question, 2 * retryDelay).then((r) => onResponse(attempt, r));
        while (!final && open.has(attempt) && !attempt.isOverdue) await nextEvent();
        clearTimeout(timer);
        if (final) break;
      }
    }
    while (!final && open.size > 0) await nextEvent();
    const response = final ?? failure;
    return response && this.#cache.put(key, name, response, this.#now());
  }

  /** Resolves with undefined after a failure. */
  async #exchange(
    attempt: Attempt,
    question: Question,
    timeout: number,
  ): Promise<Uint8Array | undefined> {
    const { upstream } = attempt;
    const startedAt = performance.now();
    try {
      const response = await exchange(upstream, question, timeout);
      this.#options.metrics.observeUpstreamDuration(
        `${upstream.host}:${upstream.port}`,
        performance.now() - startedAt,
      );
      if (!attempt.isJudged) this.#upstreams.recordSuccess(upstream);
      return response;
    } catch (error) {
      this.#recordFailure(attempt, error as Error);
      return undefined;
    }
  }

  /** Makes the next queries begin with the server that has answered. */
  #demoteSlower(open: ReadonlySet<Attempt>, winner: Attempt): void {
    for (const attempt of open) {
      if (attempt.upstream === winner.upstream) attempt.isJudged = true;
      else if (attempt.isOverdue)
        this.#recordFailure(attempt, new Error("another server was faster"));
    }
  }

  #recordFailure(attempt: Attempt, error: Error): void {
    if (attempt.isJudged) return;
    attempt.isJudged = true;
    const { upstream } = attempt;
    this.#options.metrics.recordUpstreamFailure(`${upstream.host}:${upstream.port}`);
    this.#upstreams.recordFailure(upstream, error);
    const text = `${upstream.host}:${upstream.port} does not answer: ${error.message}`;
    this.#lastFailure = { at: this.#now(), text };
  }

  /**
   * Whether the name belongs to this server's own loop detection probe, which means that an
   * upstream server forwarded it back.
   */
  isLoopProbe(name: string): boolean {
    return this.#upstreams.isLoopProbe(name);
  }
}

function isFinal(response: Uint8Array): boolean {
  const rcode = response[3]! & 15;
  return rcode === Rcode.NOERROR || rcode === Rcode.NXDOMAIN;
}
