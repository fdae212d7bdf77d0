// Questions about names that are not the cluster's go to the node's resolvers,
// each asked once at a time; answers are kept, and outlive the resolvers' absence.
import type { Logger } from "../platform/log.ts";
import { AnswerCache, type Cached } from "./cache.ts";
import { exchange, type Question } from "./exchange.ts";
import type { Metrics } from "./metrics.ts";
import type { CacheConfig, ForwardConfig } from "./model/config.ts";
import type { UpstreamAddress } from "./model/upstream.ts";
import { Resolvers } from "./resolvers.ts";
import { Rcode } from "./wire.ts";

export interface ForwarderOptions {
  /** The resolvers to ask, in order; asked for at each question. */
  upstreams(now: number): readonly UpstreamAddress[];
  cache: CacheConfig;
  policy?: ForwardConfig["policy"];
  /** Questions under way at the same time; more are refused. */
  maxConcurrent: number;
  /** Milliseconds for one try at one resolver; default 1500. */
  timeout?: number;
  metrics: Metrics;
  now?: () => number;
  log?: Logger;
}

const ROUNDS = 2;

export type Outcome = { cached: Cached; stale: boolean; hit: boolean } | { rcode: number };

export class Forwarder {
  readonly #options: ForwarderOptions;
  readonly #cache: AnswerCache;
  readonly #now: () => number;
  readonly #resolvers: Resolvers;
  readonly #asking = new Map<string, Promise<Cached | undefined>>();

  constructor(options: ForwarderOptions) {
    this.#options = options;
    this.#cache = new AnswerCache(options.cache);
    this.#now = options.now ?? Date.now;
    this.#resolvers = new Resolvers({
      list: options.upstreams,
      policy: options.policy,
      changed: () => this.#cache.expire(this.#now()),
      now: this.#now,
      log: options.log,
    });
  }

  get cache(): Pick<AnswerCache, "sizes"> {
    return this.#cache;
  }

  /** An answer that holds still; undefined when it has to be asked for. */
  cached(key: string): Cached | undefined {
    this.#resolvers.look();
    return this.#cache.get(key, this.#now());
  }

  /** `key` names the question about `name` without its letters' case. */
  async resolve(key: string, name: string, question: Question): Promise<Outcome> {
    const { metrics, maxConcurrent, cache } = this.#options;
    const fresh = this.cached(key);
    if (fresh) {
      metrics.hit(fresh.negative);
      if (this.#cache.use(fresh, this.#now()) && this.#asking.size < maxConcurrent) void this.#once(key, name, question);
      return { cached: fresh, stale: false, hit: true };
    }
    metrics.missed();
    const stale = this.#cache.get(key, this.#now(), true);
    if (!this.#asking.has(key) && this.#asking.size >= maxConcurrent) {
      metrics.rejected();
      return stale ? this.#serveStale(stale) : { rcode: Rcode.REFUSED };
    }
    const asking = this.#once(key, name, question);
    if (!stale) {
      const cached = await asking;
      return cached ? { cached, stale: false, hit: false } : { rcode: Rcode.SERVFAIL };
    }
    // With all of them away there is nothing to wait for; the question goes out all the same.
    const patience = this.#resolvers.allAway() ? 0 : (cache.stale?.patience ?? 0);
    if (patience === 0) return this.#serveStale(stale);
    const answer = await Promise.race([asking, ...(patience === Number.POSITIVE_INFINITY ? [] : [after(patience)])]);
    return answer && !failed(answer) ? { cached: answer, stale: false, hit: false } : this.#serveStale(stale);
  }

  #serveStale(cached: Cached): Outcome {
    this.#options.metrics.servedStale();
    return { cached, stale: true, hit: true };
  }

  /** The same question that is under way already, or a new one. */
  #once(key: string, name: string, question: Question): Promise<Cached | undefined> {
    let asking = this.#asking.get(key);
    if (!asking) {
      asking = this.#ask(key, name, question).finally(() => this.#asking.delete(key));
      this.#asking.set(key, asking);
    }
    return asking;
  }

  async #ask(key: string, name: string, question: Question): Promise<Cached | undefined> {
    let refusal: Uint8Array | undefined;
    for (let round = 0; round < ROUNDS; round++) {
      for (const upstream of this.#resolvers.inOrder()) {
        const began = performance.now();
        try {
          const response = await exchange(upstream, question, this.#options.timeout ?? 1500);
          this.#options.metrics.forwarded(`${upstream.host}:${upstream.port}`, performance.now() - began);
          this.#resolvers.answered(upstream);
          const rcode = response[3]! & 15;
          // Another resolver may do better than one that failed or refused.
          if (rcode === Rcode.NOERROR || rcode === Rcode.NXDOMAIN) return this.#cache.put(key, name, response, this.#now());
          refusal = response;
        } catch (error) {
          this.#options.metrics.upstreamFailed(`${upstream.host}:${upstream.port}`);
          this.#resolvers.failed(upstream, error);
        }
      }
      if (refusal) break;
    }
    return refusal && this.#cache.put(key, name, refusal, this.#now());
  }

  /** Whether a resolver asks what we asked it. */
  isLoop(name: string): boolean {
    return this.#resolvers.isLoop(name);
  }
}

const failed = (cached: Cached) => {
  const rcode = cached.message[3]! & 15;
  return rcode !== Rcode.NOERROR && rcode !== Rcode.NXDOMAIN;
};
const after = (ms: number) => new Promise<undefined>((resolve) => setTimeout(resolve, ms));
