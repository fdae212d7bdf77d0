// Tracks the health of upstream servers, orders them by policy, and detects forwarding loops.

import { errorMessage } from "../platform/errors.ts";
import { type Logger, logger } from "../platform/log.ts";
import { backoffDelay } from "../platform/time/backoff.ts";
import { exchange } from "./exchange.ts";
import type { ForwardConfig } from "./model/config.ts";
import { shuffled } from "./model/shuffle.ts";
import { type UpstreamAddress, upstreamName } from "./model/upstream.ts";
import { encodeQuestion, RecordType } from "./wire.ts";

export interface UpstreamsOptions {
  /** Returns the servers in order. Called for each query. */
  list(now: number): readonly UpstreamAddress[];
  /** Default: sequential. */
  policy?: ForwardConfig["policy"] | undefined;
  /**
   * Called when the list changes. The host may be on another network, where names resolve
   * differently.
   */
  onChange(): void;
  now: () => number;
  log?: Logger;
}

/** Milliseconds between health checks of a failing server. */
const failureBackoff = { initial: 500, max: 15_000 };
/** Milliseconds. */
const PROBE_TIMEOUT = 2000;

interface Health {
  failures: number;
  /** When the next health check is due. */
  nextCheckAt: number;
  /** Whether the server forwards back to this one. */
  hasLoop: boolean;
}

export class Upstreams {
  readonly #options: UpstreamsOptions;
  readonly #log: Logger;
  readonly #health = new Map<string, Health>();
  /** Loop detection probes in flight, by query name. */
  readonly #probes = new Map<string, { health: Health; resolver: string; loopedBack: boolean }>();
  #list: readonly UpstreamAddress[] | undefined;
  #roundRobin = 0;

  constructor(options: UpstreamsOptions) {
    this.#options = options;
    this.#log = options.log ?? logger("kube-dns");
  }

  /** Returns the current list, and resets all health if it has changed. */
  refresh(): readonly UpstreamAddress[] {
    const list = this.#options.list(this.#options.now());
    if (list === this.#list) return list;
    const before = this.#list?.map(upstreamName).join();
    this.#list = list;
    if (before === undefined || before === list.map(upstreamName).join()) return list;
    this.#log.info("Upstream DNS servers changed", {
      resolvers: list.map(upstreamName).join() || "none",
    });
    this.#health.clear();
    this.#options.onChange();
    return list;
  }

  /** Healthy servers come first. Failing ones follow, because they may have recovered. */
  inOrder(): UpstreamAddress[] {
    const now = this.#options.now();
    const ranked = this.#applyPolicy(this.refresh()).map((upstream) => ({
      upstream,
      health: this.#healthOf(upstream),
    }));
    for (const { upstream, health } of ranked)
      if ((health.failures > 0 || health.hasLoop) && health.nextCheckAt <= now)
        this.#healthCheck(upstream, health);
    const rank = ({ failures, nextCheckAt }: Health) => (failures === 0 ? 0 : nextCheckAt);
    return ranked
      .filter(({ health }) => !health.hasLoop)
      .sort((a, b) => rank(a.health) - rank(b.health))
      .map(({ upstream }) => upstream);
  }

  #applyPolicy(list: readonly UpstreamAddress[]): readonly UpstreamAddress[] {
    const { policy = "sequential" } = this.#options;
    if (list.length < 2 || policy === "sequential") return list;
    // A rotation would send all of a failing server's queries to its successor.
    if (policy === "random") return shuffled(list);
    const first = ++this.#roundRobin % list.length;
    return [list[first]!, ...list.toSpliced(first, 1)];
  }

  hasUsable(): boolean {
    return this.refresh().some((upstream) => !this.#healthOf(upstream).hasLoop);
  }

  allDown(): boolean {
    return this.refresh().every((upstream) => {
      const { failures, hasLoop } = this.#healthOf(upstream);
      return failures > 0 || hasLoop;
    });
  }

  recordSuccess(upstream: UpstreamAddress): void {
    const health = this.#healthOf(upstream);
    if (health.failures > 1)
      this.#log.info("Upstream DNS server is responding again", {
        resolver: upstreamName(upstream),
      });
    health.failures = 0;
  }

  recordFailure(upstream: UpstreamAddress, error: unknown): void {
    const health = this.#healthOf(upstream);
    health.failures++;
    this.#backOff(health);
    // A new forwarding loop first shows as a timeout.
    if (health.failures === 1) void this.#detectLoop(upstream, health);
    if (health.failures === 2)
      this.#log.warn("Upstream DNS server is not responding", {
        resolver: upstreamName(upstream),
        err: errorMessage(error),
      });
  }

  /**
   * Whether the name belongs to one of this server's loop detection probes. If so, the probed
   * upstream is marked as looping.
   */
  isLoopProbe(name: string): boolean {
    const probe = this.#probes.get(name);
    if (!probe) return false;
    const { health, resolver } = probe;
    if (!health.hasLoop)
      this.#log.error(
        "Forwarding loop detected; ignoring this upstream DNS server. Set --upstream or a different --resolv-conf",
        undefined,
        {
          resolver,
        },
      );
    probe.loopedBack = true;
    health.hasLoop = true;
    this.#backOff(health);
    return true;
  }

  #backOff(health: Health): void {
    const delay = health.hasLoop
      ? failureBackoff.max
      : backoffDelay(failureBackoff, health.failures - 1);
    health.nextCheckAt = this.#options.now() + delay;
  }

  #healthOf(upstream: UpstreamAddress): Health {
    const name = upstreamName(upstream);
    let health = this.#health.get(name);
    if (!health) {
      health = { failures: 0, nextCheckAt: 0, hasLoop: false };
      this.#health.set(name, health);
      void this.#detectLoop(upstream, health);
    }
    return health;
  }

  /** Probes a failing server in the background, so that no client waits for it. */
  #healthCheck(upstream: UpstreamAddress, health: Health): void {
    this.#backOff(health);
    if (health.hasLoop) return void this.#detectLoop(upstream, health);
    exchange(upstream, question("", RecordType.NS), PROBE_TIMEOUT).then(
      () => this.recordSuccess(upstream),
      (error: unknown) => this.recordFailure(upstream, error),
    );
  }

  /**
   * Queries a random name. If that query arrives at this server, the upstream forwards in a loop.
   */
  async #detectLoop(upstream: UpstreamAddress, health: Health): Promise<void> {
    const name = `${crypto.randomUUID()}.loop-probe.kubun`;
    const probe = { health, resolver: upstreamName(upstream), loopedBack: false };
    this.#probes.set(name, probe);
    try {
      await exchange(upstream, question(name, RecordType.HINFO), PROBE_TIMEOUT);
      if (!probe.loopedBack) this.recordSuccess(upstream);
    } catch (error) {
      this.#log.info("No response to the loop detection probe", { err: String(error) }, 4);
    }
    this.#probes.delete(name);
    if (!probe.loopedBack) health.hasLoop = false;
  }
}

const question = (name: string, type: number) => ({
  section: encodeQuestion(name, type),
  dnssecOk: false,
  checkingDisabled: false,
});
