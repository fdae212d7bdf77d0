// The nftables mode: keeps a table for each IP family, and repairs changes by other programs.

import { networkInterfaces } from "node:os";
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as discoveryV1 from "../api/gen/discovery/v1.ts";
import type { Family } from "../api/rules/ip.ts";
import { Conntrack } from "../network/conntrack.ts";
import { IpRoute } from "../network/iproute.ts";
import { Maglev } from "../network/maglev/maglev.ts";
import { hasMirroredLoopback } from "../network/mirrored-loopback.ts";
import { Nft } from "../network/nft.ts";
import { findMissingExpressions } from "../network/nft-expressions.ts";
import { watchNetwork } from "../network/watcher.ts";
import { canSetSysctl } from "../platform/linux/proc-sys.ts";
import type { Logger } from "../platform/log.ts";
import type { Clock, Timer } from "../platform/time/clock.ts";
import { cleanStaleEntries, udpFrontends } from "./conntrack.ts";
import { ownTimeouts } from "./conntrack-settings.ts";
import { FamilyTable } from "./family-table.ts";
import { LocalhostListeners } from "./localhost-listeners.ts";
import { addLocalReplyRoute } from "./mirrored.ts";
import {
  includesLocalhost,
  includesLocalhostExplicitly,
  nodePortNetworks,
} from "./node-port-addresses.ts";
import type { Proxier, ProxierOptions, SyncLoop } from "./proxier.ts";
import { needsChainPerService, type ServiceNetworks } from "./table.ts";
import type { LocalNode } from "./topology.ts";
import { cleanUpUserspace } from "./userspace-cleanup.ts";

const ROUTE_LOCALNET = "net/ipv4/conf/all/route_localnet";

/** Milliseconds. The delay doubles with each listing that a change has cut short. */
const listDelays = { first: 2_000, max: 16_000 };
/** Milliseconds between checks that a listing is still of use. */
const LIST_CHECK_PERIOD = 500;
/** Milliseconds between checks of the nftables generation. */
const POLL_PERIOD = 1_000;

export class NftablesProxier implements Proxier {
  readonly subject = "the nftables table";
  readonly #options: ProxierOptions;
  readonly #loop: SyncLoop;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #nft: Nft;
  readonly #conntrack: Conntrack;
  readonly #tables: readonly FamilyTable[];
  readonly #listeners = new Map<FamilyTable, LocalhostListeners>();
  /** Whether the kernel forwards node ports on 127.0.0.1. Otherwise listeners do. */
  readonly #routesLocalhost: boolean;
  #baselineTimer: Timer | undefined;
  #listDelay: number = listDelays.first;
  #pollTimer: Timer | undefined;
  #unwatchNetwork: (() => Promise<void>) | undefined;
  /** The nftables ruleset generation at the last drift check. */
  #checkedGeneration: number | undefined;
  #polledGeneration: number | undefined;
  #stopped = false;
  lacksOwnTimeouts = false;

  constructor(options: ProxierOptions) {
    this.#options = options;
    this.#loop = options.loop;
    this.#clock = options.clock;
    this.#log = options.log;
    this.#nft = new Nft(options.commandPrefix);
    this.#conntrack = new Conntrack(
      options.commandPrefix ?? [],
      this.#log,
      "UDP clients may keep sending to removed endpoints",
    );
    const { tableName: name, podCidrs, hostCidrs, masqueradeCidrs, setSysctl } = options;
    // Windows passes a port of 127.0.0.1 on only if a socket is bound to it.
    const isMirrored = hasMirroredLoopback();
    const mayRoute = setSysctl !== undefined && !options.avoidsRouteLocalnet;
    this.#routesLocalhost = mayRoute && canSetSysctl(ROUTE_LOCALNET) && !isMirrored;
    const common = {
      name,
      podCidrs,
      podLinks: options.podLinks,
      neighbors: options.neighbors,
      localTraffic: options,
      hostCidrs,
      ...(masqueradeCidrs ? { masqueradeCidrs } : {}),
      localhostNodePorts: this.#routesLocalhost,
      isMirrored,
      limitsNodePorts: options.nodeportAddresses.length > 0,
      tcpTimeouts: ownTimeouts(options),
      maglev: new Maglev(),
      loadBalancing: options.serviceLoadBalancing,
      sharedPorts: options.sharedPorts,
    };
    options.metrics.observeKernel(() => ({ tables: common.maglev.tables, picks: 0 }));
    this.#tables = [new FamilyTable("IPv4", common), new FamilyTable("IPv6", common)];
    for (const table of this.#tables)
      if (this.#listensOnLocalhost(table.family))
        this.#listeners.set(table, new LocalhostListeners(table.family, options));
  }

  #listensOnLocalhost(family: Family): boolean {
    const { gates, nodeportAddresses: listed, setSysctl } = this.#options;
    // Listeners stand in for the kernel where it cannot forward 127.0.0.1.
    if (family === "IPv4" && setSysctl)
      return !this.#routesLocalhost && includesLocalhost(listed, family);
    return (
      gates.enabled("KubeProxyNFTablesLocalhostNodePorts") &&
      includesLocalhostExplicitly(listed, family)
    );
  }

  async prepare(): Promise<void> {
    const [version, missingExpressions] = await Promise.all([
      this.#nft.version(),
      findMissingExpressions(this.#nft),
      // Its unreachable routes would keep the node's own traffic from the rules.
      cleanUpUserspace(this.#options.tableName, this.#options.commandPrefix),
    ]);
    if (hasMirroredLoopback())
      for (const err of await addLocalReplyRoute(this.#options.tableName))
        this.#log.warn("Failed to add the routing rule for WSL's mirrored networking", { err });
    const chainPerService = needsChainPerService(version);
    if (chainPerService)
      this.#log.info(
        "Using one chain per Service; with nft 1.0.6 or newer, endpoint updates are faster in large clusters",
        {
          version: version.trim(),
        },
      );
    if (missingExpressions.includes("jhash"))
      this.#log.warn("The kernel lacks the module nft_hash; all Services pick endpoints at random");
    this.lacksOwnTimeouts = missingExpressions.includes("ct timeout");
    for (const table of this.#tables) table.setLimits({ chainPerService, missingExpressions });
    if (!missingExpressions.includes("fib")) return;
    await this.#readLocalNetworks();
    if (!this.#stopped) this.#unwatchNetwork = watchNetwork(() => this.#readLocalNetworks());
  }

  start(): void {
    // Enable route_localnet only after the table has the rule that drops external packets to
    // 127.0.0.0/8.
    if (this.#routesLocalhost) this.#options.setSysctl?.(ROUTE_LOCALNET, "1");
    this.#schedulePoll();
  }

  setNetworks(networks: ServiceNetworks, nodeIPs: readonly string[] | undefined): void {
    const { nodeportAddresses: listed } = this.#options;
    for (const table of this.#tables) {
      table.setNetworks(networks);
      table.setPools(this.#options.pools?.cidrs ?? []);
      if (listed.length > 0)
        table.setNodePortNetworks(nodePortNetworks(listed, table.family, nodeIPs));
    }
  }

  set(
    key: string,
    service: coreV1.Service | undefined,
    slices: readonly discoveryV1.EndpointSlice[],
    localNode: LocalNode,
  ): void {
    for (const table of this.#tables) table.set(key, service, slices, localNode);
  }

  async apply(): Promise<void> {
    const startedAt = this.#clock.now();
    let changes = 0;
    // Apply each family separately, so that IPv4 works on a kernel without IPv6.
    for (const table of this.#tables) changes += await table.apply(this.#nft);
    await this.#syncListeners();
    if (changes === 0) return;
    this.#scheduleBaseline();
    this.#log.info("Synced nftables rules", { changes, ms: this.#clock.now() - startedAt }, 3);
  }

  async clearStaleFlows(): Promise<void> {
    for (const table of this.#tables) {
      const udp = table.takeUdpChanges();
      if (udp.length === 0) continue;
      this.#options.metrics.conntrackDeleted(
        await cleanStaleEntries(
          this.#conntrack,
          table.family,
          udpFrontends(udp),
          localAddressMatcher(),
        ),
      );
    }
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#pollTimer?.cancel();
    await this.#unwatchNetwork?.();
    await this.#loop.running();
    this.#baselineTimer?.cancel();
    for (const listeners of this.#listeners.values()) await listeners.stop();
  }

  async #readLocalNetworks(): Promise<void> {
    const routes = await new IpRoute(this.#options.commandPrefix).routes();
    // Most changes are of pods' routes, and must not use up the rate limit of syncs.
    if (this.#tables.filter((table) => table.setLocalNetworks(routes)).length > 0)
      this.#loop.request();
  }

  async #syncListeners(): Promise<void> {
    for (const [table, listeners] of this.#listeners)
      if (!this.#stopped) await listeners.sync(table.ports);
  }

  #schedulePoll(): void {
    this.#pollTimer = this.#clock.after(POLL_PERIOD, () => {
      if (!this.#loop.running()) this.#pollTables();
      this.#schedulePoll();
    });
  }

  /** Records the drift baseline once changes have paused, because listing the table is slow. */
  #scheduleBaseline(): void {
    // For a large table, leave this to the periodic resync.
    if (this.#tables.some((t) => t.isLarge)) return;
    this.#baselineTimer?.cancel();
    this.#baselineTimer = this.#clock.after(this.#listDelay, () => {
      this.#baselineTimer = undefined;
      void this.resync();
    });
  }

  #pollTables(): void {
    try {
      const generation = this.#nft.generation();
      if (generation === this.#polledGeneration) return;
      if (this.#tables.filter((t) => t.isFlushed(this.#nft)).length > 0) void this.#repair();
      else if (!this.#baselineTimer) this.#scheduleBaseline();
      this.#polledGeneration = generation;
    } catch (error) {
      this.#log.error("Failed to check the nftables table", error, {
        table: this.#options.tableName,
      });
    }
  }

  /**
   * Recreates the table if it has drifted from the baseline. The first call after a change only
   * records the baseline.
   */
  async resync(): Promise<void> {
    if (this.#listeners.size > 0) await this.#syncListeners();
    await this.#loop.running();
    const before = this.#loop.count();
    const generation = this.#nft.generation();
    if (generation !== undefined && generation === this.#checkedGeneration) return;
    try {
      const tables = this.#tables.filter((t) => t.needed);
      const found = await this.#listUnlessChanged(tables, generation);
      this.#listDelay = found ? listDelays.first : Math.min(2 * this.#listDelay, listDelays.max);
      if (this.#stopped || !found) return;
      // A sync ran meanwhile, so the listing may be stale.
      if (this.#loop.count() !== before) return await this.#loop.running();
      if (tables.filter((t, i) => !t.matchesBaseline(found[i])).length === 0) {
        this.#checkedGeneration = generation;
        return;
      }
    } catch (error) {
      this.#log.error("Failed to check the nftables table", error, {
        table: this.#options.tableName,
      });
      return;
    }
    await this.#repair();
  }

  /**
   * Returns undefined once the ruleset has changed. nft begins its listing again after each change,
   * so for a large table it would not end while Services are being created.
   */
  async #listUnlessChanged(
    tables: readonly FamilyTable[],
    generation: number | undefined,
  ): Promise<(string | undefined)[] | undefined> {
    const abort = new AbortController();
    const syncs = this.#loop.count();
    const check = (): void => {
      const hasChanged = this.#loop.count() !== syncs || this.#nft.generation() !== generation;
      if (this.#stopped || hasChanged) abort.abort();
      else timer = this.#clock.after(LIST_CHECK_PERIOD, check);
    };
    let timer = this.#clock.after(LIST_CHECK_PERIOD, check);
    try {
      return await Promise.all(tables.map((table) => table.list(this.#nft, abort.signal)));
    } catch (error) {
      if (abort.signal.aborted) return undefined;
      throw error;
    } finally {
      timer.cancel();
    }
  }

  async #repair(): Promise<void> {
    this.#log.warn("Another program changed the nftables table; recreating it", {
      table: this.#options.tableName,
    });
    this.#options.metrics.recordDriftRepair();
    await this.#loop.run();
  }
}

function localAddressMatcher(): (ip: string) => boolean {
  const localAddresses = new Set(
    Object.values(networkInterfaces()).flatMap((list) => (list ?? []).map((a) => a.address)),
  );
  return (ip) => localAddresses.has(ip);
}
