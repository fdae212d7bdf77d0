// The sync loop: watches Services and EndpointSlices, and updates nftables at a bounded frequency.
// It also repairs changes by other programs.

import { networkInterfaces } from "node:os";
import { type ComponentInfo, componentInfo } from "../api/features/z-pages.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as discoveryV1 from "../api/gen/discovery/v1.ts";
import type { FlagValues } from "../api/options/settings.ts";
import { type Settings, withDefaults } from "../api/options/settings.ts";
import { serviceKeyOf } from "../api/rules/endpoint-slices.ts";
import { ZONE_LABEL } from "../api/rules/well-known.ts";
import type { KubernetesVersion } from "../api/version.ts";
import { EventRecorder, referenceTo } from "../client/events.ts";
import { InformerFactory } from "../client/informer.ts";
import { endpointSlices, keyOf, nodes, serviceCidrs, services } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import { Conntrack } from "../network/conntrack.ts";
import { Firewall } from "../network/firewall/firewall.ts";
import { IpRoute } from "../network/iproute.ts";
import { Maglev } from "../network/maglev/maglev.ts";
import { Nft } from "../network/nft.ts";
import { findMissingExpressions } from "../network/nft-expressions.ts";
import type { PortClaims } from "../network/port-claims.ts";
import { watchNetwork } from "../network/watcher.ts";
import type { Component } from "../platform/component.ts";
import { healthPaths } from "../platform/health-endpoints.ts";
import { type Logger, logger } from "../platform/log.ts";
import type { HttpServer } from "../platform/runtime/serve-http.ts";
import { backoffDelay } from "../platform/time/backoff.ts";
import { type Clock, realClock, type Timer } from "../platform/time/clock.ts";
import { TokenBucket } from "../platform/time/token-bucket.ts";
import { cleanStaleEntries, udpFrontends } from "./conntrack.ts";
import { familySyntax } from "./family.ts";
import { FamilyTable } from "./family-table.ts";
import { HealthChecks, healthCheckOf } from "./health-checks.ts";
import { annotationError } from "./load-balancing.ts";
import { LocalhostListeners } from "./localhost-listeners.ts";
import { Metrics } from "./metrics.ts";
import { includesLocalhostExplicitly, nodePortNetworks } from "./node-port-addresses.ts";
import { proxyOptions } from "./settings.ts";
import { SharedPorts } from "./shared-ports.ts";
import {
  isNodeTerminating,
  type ProxyStatus,
  type StatusAddresses,
  serveStatus,
} from "./status.ts";
import { needsChainPerService } from "./table.ts";
import type { LocalNode } from "./topology.ts";

type ProxySettings = Settings<typeof proxyOptions>;

export interface ProxyOptions extends Partial<ProxySettings> {
  kubernetesVersion: KubernetesVersion;
  transport: ApiTransport;
  /** Informers that other components share. Their owner starts and stops them. */
  informers?: InformerFactory;
  nodeName: string;
  /** Name of the nftables tables, of families ip and ip6. */
  tableName: string;
  /** Traffic that leaves these CIDRs, or reaches a cluster IP from outside them, is masqueraded. */
  podCidrs: readonly string[];
  /**
   * The pod CIDRs whose egress the proxy masquerades. The pod network handles the others. Default:
   * all.
   */
  masqueradeCidrs?: readonly string[];
  /**
   * The entries of `podCidrs` that contain worker nodes routed through this host. Services treat
   * these nodes as external clients.
   */
  hostCidrs?: readonly string[];
  /**
   * Service CIDRs in addition to the ServiceCIDR objects. Their unallocated addresses are rejected
   * instead of routed.
   */
  serviceCidrs?: readonly string[];
  /**
   * The parts of the Service CIDRs that the host routes elsewhere, such as to a VPN, which are not
   * rejected. Polled often, so it must be cheap.
   */
  hostRoutedCidrs?: () => readonly string[];
  /**
   * Sets a sysctl ("net/ipv4/conf/all/route_localnet"). The caller is responsible for restoring the
   * old value. If this callback is given, NodePorts are served on 127.0.0.1 as well.
   */
  setSysctl?: (key: string, value: string) => void;
  /**
   * Keeps the proxy from taking node ports and external IPs that another cluster on the machine
   * has.
   */
  portClaims?: Pick<PortClaims, "claim">;
  /** Where to serve health checks and metrics. Addresses that are in use are skipped. */
  status?: StatusAddresses;
  /** What /flagz shows; by default the settings. */
  flags?: FlagValues;
  /** A command prefix for nft and conntrack, such as ["ip", "netns", "exec", NAME]. */
  commandPrefix?: readonly string[];
  clock?: Clock;
  log?: Logger;
}

/** Milliseconds to wait for related changes before a sync. */
const DEBOUNCE = 3;
/** The number of syncs that may ignore the minimum sync period. */
const BURST = 2;
const retryBackoff = { initial: 100, max: 30_000 };
const LIST_DELAY = 2_000;
/** Milliseconds between checks of the host's routes and nftables generation. */
const POLL_PERIOD = 1_000;
/** Milliseconds between attempts to claim a port that another cluster on this machine is using. */
const CONFLICT_PERIOD = 2_000;

const TRIGGER_TIME = "endpoints.kubernetes.io/last-change-trigger-time";

export class KubeProxy implements Component, ProxyStatus {
  readonly name = "kube-proxy";
  readonly metrics: Metrics;
  readonly componentInfo: ComponentInfo;
  readonly #options: ProxyOptions & ProxySettings;
  readonly #informers: InformerFactory;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #nft: Nft;
  readonly #conntrack: Conntrack;
  readonly #tables: readonly FamilyTable[];
  readonly #listeners = new Map<FamilyTable, LocalhostListeners>();
  readonly #events: EventRecorder;
  readonly #healthChecks: HealthChecks;
  readonly #sharedPorts: SharedPorts | undefined;
  #conflictTimer: Timer | undefined;
  #localNode: LocalNode;
  #isNodeTerminating = false;
  #status: readonly HttpServer[] = [];
  readonly #dirty = new Set<string>();
  readonly #removeHandlers: (() => void)[] = [];
  #triggerTimes: number[] = [];
  readonly #syncLimit: TokenBucket;
  #timer: Timer | undefined;
  #resync: Timer | undefined;
  #runningSync: Promise<void> | undefined;
  #syncCount = 0;
  #notReadyReason: string | undefined = "waiting for the Service and endpoint caches to sync";
  #failures = 0;
  #baselineTimer: Timer | undefined;
  #hostRoutedCidrs: readonly string[] = [];
  #pollTimer: Timer | undefined;
  #unwatchNetwork: (() => Promise<void>) | undefined;
  #networksDirty = false;
  /** The nftables ruleset generation at the last drift check. */
  #checkedGeneration: number | undefined;
  #polledGeneration: number | undefined;
  #started = false;
  #stopped = false;

  constructor(options: ProxyOptions) {
    this.componentInfo = componentInfo("kube-proxy", proxyOptions, options, [
      ...healthPaths,
      "/metrics",
      "/proxyMode",
    ]);
    this.metrics = new Metrics(this.componentInfo.gates);
    const transport = this.metrics.requests.wrap(options.transport);
    this.#options = { ...options, ...withDefaults(proxyOptions, options), transport };
    this.#clock = options.clock ?? realClock;
    this.#syncLimit = new TokenBucket(1000 / this.#options.nftablesMinSyncPeriod, BURST);
    this.#log = options.log ?? logger("kube-proxy");
    this.#informers =
      options.informers ?? new InformerFactory(transport, { clock: this.#clock, log: this.#log });
    this.#nft = new Nft(options.commandPrefix);
    this.#conntrack = new Conntrack(
      options.commandPrefix ?? [],
      this.#log,
      "UDP clients may keep sending to removed endpoints",
    );
    const { tableName: name, nodeName, podCidrs, hostCidrs, masqueradeCidrs, setSysctl } = options;
    this.#localNode = { node: nodeName };
    this.#events = new EventRecorder(transport, {
      component: "kube-proxy",
      host: nodeName,
      clock: this.#clock,
      log: this.#log,
    });
    this.#healthChecks = new HealthChecks({
      isHealthy: () => this.notReady() === undefined,
      onListenError: (service, port, reason) => {
        const message = `node ${nodeName} failed to start healthcheck "${keyOf(service)}" on port ${port}: ${reason}`;
        this.#log.warn(message);
        this.#events.event(
          referenceTo(service, services),
          "Warning",
          "FailedToStartServiceHealthcheck",
          message,
        );
      },
    });
    this.#sharedPorts =
      options.portClaims &&
      new SharedPorts(options.portClaims, (key, message) => this.#reportConflict(key, message));
    const common = {
      name,
      podCidrs,
      hostCidrs,
      ...(masqueradeCidrs ? { masqueradeCidrs } : {}),
      localhostNodePorts: setSysctl !== undefined,
      limitsNodePorts: this.#options.nodeportAddresses.length > 0,
      maglev: new Maglev(),
      loadBalancing: this.#options.serviceLoadBalancing,
      sharedPorts: this.#sharedPorts,
    };
    this.#tables = [new FamilyTable("IPv4", common), new FamilyTable("IPv6", common)];
    for (const table of this.#tables) {
      const isInKernel = common.localhostNodePorts && table.family === "IPv4";
      if (!isInKernel && includesLocalhostExplicitly(this.#options.nodeportAddresses, table.family))
        this.#listeners.set(
          table,
          new LocalhostListeners(table.family, {
            clock: this.#clock,
            log: this.#log,
            metrics: this.metrics,
          }),
        );
    }
  }

  async start(): Promise<void> {
    const serviceInformer = this.#informers.for(services);
    const sliceInformer = this.#informers.for(endpointSlices).addIndex("service", (s) => {
      const key = serviceKeyOf(s);
      return key ? [key] : [];
    });
    const nodeInformer = this.#informers.for(nodes, {
      fieldSelector: `metadata.name=${this.#options.nodeName}`,
    });
    const cidrInformer = this.#informers.for(serviceCidrs);
    const networksChanged = () => this.#networksChanged();
    this.#removeHandlers.push(
      serviceInformer.on({
        add: (s) => this.#serviceWritten(s),
        update: (before, s) => this.#serviceWritten(s, before),
        delete: (s) => this.#serviceChanged(s),
      }),
      sliceInformer.on({
        add: (s) => this.#sliceChanged(s),
        update: (before, s) => this.#sliceChanged(s, before),
        delete: (s) => this.#sliceChanged(s),
      }),
      nodeInformer.on({
        add: (n) => this.#onNodeChange(n),
        update: (_, n) => this.#onNodeChange(n),
      }),
      cidrInformer.on({ add: networksChanged, update: networksChanged, delete: networksChanged }),
    );
    networksChanged();
    if (this.#options.informers === undefined) this.#informers.start();
    await Promise.all([
      serviceInformer.synced,
      sliceInformer.synced,
      nodeInformer.synced,
      this.#adaptToNft(),
    ]);
    if (this.#stopped) return;
    this.#poll();
    this.#started = true;
    if (this.#options.status) this.#status = serveStatus(this, this.#options.status, this.#log);
    await this.#run();
    if (this.#notReadyReason) throw new Error(this.#notReadyReason);
    // Enable route_localnet only after the table has the rule that drops external packets to
    // 127.0.0.0/8.
    this.#options.setSysctl?.("net/ipv4/conf/all/route_localnet", "1");
    this.#scheduleResync();
  }

  async #adaptToNft(): Promise<void> {
    const [version, missingExpressions] = await Promise.all([
      this.#nft.version(),
      findMissingExpressions(this.#nft),
    ]);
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
    for (const table of this.#tables) table.setLimits({ chainPerService, missingExpressions });
    if (!missingExpressions.includes("fib")) return;
    await this.#readLocalNetworks();
    if (!this.#stopped) this.#unwatchNetwork = watchNetwork(() => this.#readLocalNetworks());
  }

  async #readLocalNetworks(): Promise<void> {
    const routes = await new IpRoute(this.#options.commandPrefix).routes();
    // Most changes are of pods' routes, and must not use up the rate limit of syncs.
    if (this.#tables.filter((table) => table.setLocalNetworks(routes)).length > 0)
      this.#networksChanged();
  }

  notReady(): string | undefined {
    return this.#stopped ? "stopped" : (this.#notReadyReason ?? this.#informers.trouble);
  }

  get isNodeTerminating(): boolean {
    return this.#isNodeTerminating;
  }

  /** The rules stay in the kernel until `cleanup`. */
  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#timer?.cancel();
    this.#resync?.cancel();
    this.#baselineTimer?.cancel();
    this.#pollTimer?.cancel();
    this.#conflictTimer?.cancel();
    for (const remove of this.#removeHandlers) remove();
    await this.#unwatchNetwork?.();
    if (this.#options.informers === undefined) await this.#informers.stop();
    await this.#runningSync;
    for (const listeners of this.#listeners.values()) await listeners.sync([]);
    await Promise.all([
      this.#healthChecks.stop(),
      this.#events.stop(),
      ...this.#status.map((server) => server.stop()),
    ]);
  }

  /** The node's zone affects topology hints, and its addresses affect loadBalancerSourceRanges. */
  #onNodeChange(node: coreV1.Node): void {
    this.#isNodeTerminating = isNodeTerminating(node);
    const { metadata, status } = node;
    const addresses = (status?.addresses ?? [])
      .filter((a) => a.type === "InternalIP")
      .map((a) => a.address);
    const localNode = {
      node: this.#options.nodeName,
      zone: metadata.labels?.[ZONE_LABEL],
      addresses,
    };
    if (JSON.stringify(localNode) === JSON.stringify(this.#localNode)) return;
    this.#localNode = localNode;
    if (this.#options.nodeportAddresses.includes("primary")) this.#networksChanged();
    for (const service of this.#informers.for(services).lister.list())
      this.#markDirty(keyOf(service));
  }

  #networksChanged(): void {
    const cidrObjects = this.#informers.for(serviceCidrs).lister.list();
    const cidrs = [
      ...(this.#options.serviceCidrs ?? []),
      ...cidrObjects.flatMap((c) => c.spec?.cidrs ?? []),
    ];
    for (const table of this.#tables)
      table.setNetworks({ serviceCidrs: cidrs, hostRoutedCidrs: this.#hostRoutedCidrs });
    const { nodeportAddresses: listed } = this.#options;
    if (listed.length > 0)
      for (const table of this.#tables)
        table.setNodePortNetworks(
          nodePortNetworks(listed, table.family, this.#localNode.addresses),
        );
    this.#networksDirty = true;
    if (this.#started) this.#schedule();
  }

  #serviceWritten(service: coreV1.Service, before?: coreV1.Service): void {
    this.#serviceChanged(service);
    const problemOf = (s: coreV1.Service) => annotationError(s, this.#options.serviceLoadBalancing);
    const problem = problemOf(service);
    if (problem && problem !== (before && problemOf(before)))
      this.#events.event(
        referenceTo(service, services),
        "Warning",
        "InvalidLoadBalancing",
        problem,
      );
  }

  #serviceChanged(service: coreV1.Service): void {
    this.metrics.serviceChanged();
    this.#markDirty(keyOf(service));
  }

  #sliceChanged(slice: discoveryV1.EndpointSlice, before?: discoveryV1.EndpointSlice): void {
    this.metrics.endpointsChanged();
    const time = Date.parse(slice.metadata.annotations?.[TRIGGER_TIME] ?? "");
    if (!Number.isNaN(time) && this.#started) this.#triggerTimes.push(time);
    for (const key of new Set([serviceKeyOf(slice), before && serviceKeyOf(before)]))
      if (key) this.#markDirty(key);
  }

  #markDirty(service: string): void {
    this.#dirty.add(service);
    this.metrics.recordSyncQueued(this.#clock.now());
    if (this.#started) this.#schedule();
  }

  /** Schedules a sync, subject to the rate limit and to the backoff after failures. */
  #schedule(): void {
    if (this.#timer || this.#runningSync || this.#stopped) return;
    const backoff = this.#failures === 0 ? 0 : backoffDelay(retryBackoff, this.#failures);
    // Use monotonic time, so that setting the clock back does not delay the sync.
    const delay = Math.max(backoff, this.#syncLimit.delay(this.#clock.elapsed()) || DEBOUNCE);
    this.#timer = this.#clock.after(delay, () => {
      this.#timer = undefined;
      // The running sync schedules the next one when it ends.
      if (this.#runningSync) return;
      void this.#run();
    });
  }

  /** Runs one sync, and schedules another if changes arrived meanwhile. */
  async #run(): Promise<void> {
    this.#syncLimit.reserve(this.#clock.elapsed());
    this.#syncCount++;
    this.#runningSync = this.#syncAndReport();
    await this.#runningSync;
    this.#runningSync = undefined;
    if (this.#dirty.size > 0 || this.#networksDirty || this.#failures > 0) this.#schedule();
  }

  async #syncAndReport(): Promise<void> {
    try {
      await this.#syncProxyRules();
      this.#failures = 0;
      this.#notReadyReason = undefined;
    } catch (error) {
      this.#failures++;
      this.metrics.recordSyncFailure();
      this.#notReadyReason = `sync of the nftables table failed: ${error instanceof Error ? error.message : String(error)}`;
      this.#log.error("Failed to sync the nftables table; will recreate it", error, {
        table: this.#options.tableName,
      });
    }
  }

  async #syncProxyRules(): Promise<void> {
    const startedAt = this.#clock.now();
    const triggerTimes = this.#triggerTimes.splice(0);
    this.#compile();
    let changes = 0;
    // Apply each family separately, so that IPv4 works on a kernel without IPv6.
    for (const table of this.#tables) changes += await table.apply(this.#nft);
    await this.#syncListeners();
    if (changes > 0) this.#scheduleBaseline();
    const now = this.#clock.now();
    this.metrics.recordSync(now - startedAt, now, triggerTimes);
    if (changes > 0) this.#log.info("Synced nftables rules", { changes, ms: now - startedAt }, 3);
    for (const table of this.#tables) {
      const udp = table.takeUdpChanges();
      if (udp.length === 0) continue;
      this.metrics.conntrackDeleted(
        await cleanStaleEntries(
          this.#conntrack,
          table.family,
          udpFrontends(udp),
          localAddressMatcher(),
        ),
      );
    }
  }

  async #syncListeners(): Promise<void> {
    for (const [table, listeners] of this.#listeners)
      if (!this.#stopped) await listeners.sync(table.ports);
  }

  /** Recomputes the rules of the changed Services. */
  #compile(): void {
    const sliceLister = this.#informers.for(endpointSlices).lister;
    this.#networksDirty = false;
    this.#claimPorts();
    for (const key of this.#dirty) {
      const service = this.#service(key);
      const slices = sliceLister.byIndex("service", key);
      for (const table of this.#tables) table.set(key, service, slices, this.#localNode);
      this.#healthChecks.set(key, service, healthCheckOf(service, slices, this.#localNode.node));
    }
    this.#dirty.clear();
  }

  /** Returns the Service, without its externalIPs if those are disabled. */
  #service(key: string): coreV1.Service | undefined {
    const service = this.#informers.for(services).lister.get(key);
    const { gates } = this.componentInfo;
    const allowsExternalIPs =
      !gates.has("ExternalIPsDeprecated") || gates.enabled("AllowServiceExternalIPs");
    return !service || allowsExternalIPs
      ? service
      : { ...service, spec: { ...service.spec, externalIPs: [] } };
  }

  #claimPorts(): void {
    const shared = this.#sharedPorts;
    if (!shared) return;
    for (const key of this.#dirty) shared.set(key, this.#service(key));
    for (const key of shared.syncClaims()) this.#dirty.add(key);
    this.#conflictTimer?.cancel();
    if (shared.conflictingServices.length === 0) return;
    this.#conflictTimer = this.#clock.after(CONFLICT_PERIOD, () => {
      for (const key of shared.conflictingServices) this.#markDirty(key);
    });
  }

  #reportConflict(key: string, message: string): void {
    this.#log.warn(message, { service: key });
    const service = this.#informers.for(services).lister.get(key);
    if (service)
      this.#events.event(referenceTo(service, services), "Warning", "PortInUse", message);
  }

  /** Records the drift baseline once changes have paused, because listing the table is slow. */
  #scheduleBaseline(): void {
    // For a large table, leave this to the periodic resync.
    if (this.#tables.some((t) => t.isLarge)) return;
    this.#baselineTimer?.cancel();
    this.#baselineTimer = this.#clock.after(LIST_DELAY, () => {
      this.#baselineTimer = undefined;
      void this.resync();
    });
  }

  #poll(): void {
    this.#pollRoutes();
    if (this.#started && !this.#runningSync) this.#pollTables();
    this.#pollTimer = this.#clock.after(POLL_PERIOD, () => this.#poll());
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

  /** Polls the host's routes that overlap the Service CIDRs. */
  #pollRoutes(): void {
    const { hostRoutedCidrs } = this.#options;
    if (!hostRoutedCidrs) return;
    try {
      const found = hostRoutedCidrs();
      if (found.join() !== this.#hostRoutedCidrs.join()) {
        this.#log.info("Excluding CIDRs that the host routes elsewhere from the service range", {
          networks: found.join(" "),
        });
        this.#hostRoutedCidrs = found;
        this.#networksChanged();
      }
    } catch (error) {
      this.#log.error("Failed to list host routes", error);
    }
  }

  #scheduleResync(): void {
    if (this.#stopped) return;
    this.#resync = this.#clock.after(this.#options.nftablesSyncPeriod, () => {
      void this.resync().finally(() => this.#scheduleResync());
    });
  }

  /**
   * Recreates the table if it has drifted from the baseline. The first call after a change only
   * records the baseline.
   */
  async resync(): Promise<void> {
    this.#healthChecks.retry();
    if (this.#listeners.size > 0) await this.#syncListeners();
    await this.#runningSync;
    const before = this.#syncCount;
    const generation = this.#nft.generation();
    if (generation !== undefined && generation === this.#checkedGeneration) return;
    try {
      const tables = this.#tables.filter((t) => t.needed);
      const found = await Promise.all(tables.map((t) => t.list(this.#nft)));
      if (this.#stopped) return;
      // A sync ran meanwhile, so the listing may be stale.
      if (this.#syncCount !== before) return await this.#runningSync;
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

  async #repair(): Promise<void> {
    this.#log.warn("Another program changed the nftables table; recreating it", {
      table: this.#options.tableName,
    });
    this.metrics.recordDriftRepair();
    await this.#run();
  }
}

function localAddressMatcher(): (ip: string) => boolean {
  const localAddresses = new Set(
    Object.values(networkInterfaces()).flatMap((list) => (list ?? []).map((a) => a.address)),
  );
  return (ip) => localAddresses.has(ip);
}

/** Removes the proxy's tables and its rules in other firewalls, if they exist. */
export async function cleanup(
  tableName: string,
  commandPrefix: readonly string[] = [],
): Promise<void> {
  const nft = new Nft(commandPrefix);
  for (const { ip } of Object.values(familySyntax)) {
    const id = { family: ip, name: tableName };
    // List first, because deleting fails on a kernel without IPv6.
    if ((await nft.list(id)) !== undefined) await nft.delete(id);
  }
  await new Firewall(tableName, commandPrefix).removeRules();
}
