// The shell of the proxy: informers say what changed, and in bounded intervals
// the table in the kernel follows. A resync finds what others did to it.

import { networkInterfaces } from "node:os";
import { type Described, describe } from "../api/features/z-pages.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as discoveryV1 from "../api/gen/discovery/v1.ts";
import type { FlagValues } from "../api/options/settings.ts";
import { type Settings, withDefaults } from "../api/options/settings.ts";
import { serviceOf } from "../api/rules/endpoint-slices.ts";
import { ZONE_LABEL } from "../api/rules/well-known.ts";
import { type Clock, realClock, type Timer } from "../client/clock.ts";
import { EventRecorder, referenceTo } from "../client/events.ts";
import { InformerFactory } from "../client/informer.ts";
import { endpointSlices, keyOf, nodes, serviceCidrs, services } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import { Conntrack } from "../network/conntrack.ts";
import { Firewall } from "../network/firewall/firewall.ts";
import { Maglev } from "../network/maglev/maglev.ts";
import { Nft } from "../network/nft.ts";
import type { PortClaims } from "../network/port-claims.ts";
import type { Component } from "../platform/component.ts";
import { healthPaths } from "../platform/health-endpoints.ts";
import { nftablesGeneration } from "../platform/linux/nft-generation.ts";
import { type Logger, logger } from "../platform/log.ts";
import type { HttpServer } from "../platform/runtime/serve-http.ts";
import { cleanStale } from "./conntrack.ts";
import { words } from "./family.ts";
import { FamilyTable } from "./family-table.ts";
import { udpFrontends } from "./frontends.ts";
import { HealthChecks, healthCheckOf } from "./health-checks.ts";
import { annotationProblem } from "./load-balancing.ts";
import { LocalhostListeners } from "./localhost-listeners.ts";
import { Metrics } from "./metrics.ts";
import { namesLocalhost, nodePortNetworks } from "./node-port-addresses.ts";
import { proxyOptions } from "./settings.ts";
import { SharedPorts } from "./shared-ports.ts";
import { isLeaving, type Status, type StatusAddresses, serveStatus } from "./status.ts";
import { needsChainPerService } from "./table.ts";
import type { Place } from "./topology.ts";

type ProxySettings = Settings<typeof proxyOptions>;

export interface ProxyOptions extends Partial<ProxySettings> {
  transport: ApiTransport;
  /** Shared with other systems of the process; its owner starts and stops it. */
  informers?: InformerFactory;
  nodeName: string;
  /** Name of the nftables tables, of families ip and ip6. */
  tableName: string;
  /** Where pods have their addresses; traffic that leaves it, or comes from elsewhere, is masqueraded. */
  podCidrs: readonly string[];
  /** Those of them that the proxy masquerades on their way out; the pods' network sees to the others. Default: all. */
  outgoing?: readonly string[];
  /** Those of `podCidrs` that have other nodes, whose way out is this one: to Services they are clients from outside. */
  hostCidrs?: readonly string[];
  /** Networks of service addresses besides those of ServiceCIDRs; what no service has of them is refused instead of routed. */
  serviceCidrs?: readonly string[];
  /** Networks in those that routes of this machine lead to, such as a VPN's, which are left alone; asked often, and cheap where nothing changed. */
  routed?: () => readonly string[];
  /**
   * Sets a kernel setting ("net/ipv4/conf/all/route_localnet") so that the caller
   * can put it back. With it, NodePorts are served on 127.0.0.1 as well.
   */
  setSysctl?: (key: string, value: string) => void;
  /** Keeps the proxy from taking node ports and external IPs that another cluster on the machine has. */
  portClaims?: Pick<PortClaims, "claim">;
  /** Where it tells of itself, but for addresses that others have. */
  status?: StatusAddresses;
  /** What /flagz shows; by default the settings. */
  flags?: FlagValues;
  /** Put before nft and conntrack: ["ip", "netns", "exec", NAME]. */
  commandPrefix?: readonly string[];
  clock?: Clock;
  log?: Logger;
}

/** Milliseconds in which changes that belong together come. */
const DEBOUNCE = 3;
/** Syncs that may follow each other without the least interval. */
const BURST = 2;
const MAX_RETRY = 30_000;
const LIST_DELAY = 2_000;
/** Milliseconds between looks at the machine's routes. */
const ROUTE_PERIOD = 1_000;
/** Milliseconds between attempts to get a port that another cluster has. */
const CONFLICT_PERIOD = 2_000;

const TRIGGER_TIME = "endpoints.kubernetes.io/last-change-trigger-time";

export class KubeProxy implements Component, Status {
  readonly name = "kube-proxy";
  readonly metrics: Metrics;
  readonly described: Described;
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
  #place: Place;
  #isLeaving = false;
  #status: readonly HttpServer[] = [];
  readonly #dirty = new Set<string>();
  readonly #undo: (() => void)[] = [];
  #changedAt: number[] = [];
  #tokens = BURST;
  #tokensAt = 0;
  #timer: Timer | undefined;
  #resync: Timer | undefined;
  #busy: Promise<void> | undefined;
  /** How many there were. */
  #syncs = 0;
  #trouble: string | undefined = "waiting for the Service and endpoint caches to sync";
  #failures = 0;
  #listLater: Timer | undefined;
  #routed: readonly string[] = [];
  #routeTimer: Timer | undefined;
  #networksDirty = false;
  /** The state of all tables of the machine at the last look at ours. */
  #looked: number | undefined;
  #started = false;
  #stopped = false;

  constructor(options: ProxyOptions) {
    this.described = describe("kube-proxy", proxyOptions, options, [...healthPaths, "/metrics", "/proxyMode"]);
    this.metrics = new Metrics(this.described.gates);
    const transport = this.metrics.requests.wrap(options.transport);
    this.#options = { ...options, ...withDefaults(proxyOptions, options), transport };
    this.#clock = options.clock ?? realClock;
    this.#log = options.log ?? logger("kube-proxy");
    this.#informers = options.informers ?? new InformerFactory(transport, { clock: this.#clock, log: this.#log });
    this.#nft = new Nft(options.commandPrefix);
    this.#conntrack = new Conntrack(options.commandPrefix ?? [], this.#log, "UDP clients may keep sending to removed endpoints");
    const { tableName: name, nodeName, podCidrs, hostCidrs, outgoing, setSysctl } = options;
    this.#place = { node: nodeName };
    this.#events = new EventRecorder(transport, { component: "kube-proxy", host: nodeName, clock: this.#clock, log: this.#log });
    this.#healthChecks = new HealthChecks({
      isHealthy: () => this.notReady() === undefined,
      failed: (service, port, why) => {
        const message = `node ${nodeName} failed to start healthcheck "${keyOf(service)}" on port ${port}: ${why}`;
        this.#log.warn(message);
        this.#events.event(referenceTo(service, services), "Warning", "FailedToStartServiceHealthcheck", message);
      },
    });
    this.#sharedPorts = options.portClaims && new SharedPorts(options.portClaims, (key, message) => this.#reportConflict(key, message));
    const common = {
      name,
      podCidrs,
      hostCidrs,
      ...(outgoing ? { outgoing } : {}),
      localhostNodePorts: setSysctl !== undefined,
      limitsNodePorts: this.#options.nodeportAddresses.length > 0,
      maglev: new Maglev(),
      loadBalancing: this.#options.serviceLoadBalancing,
      sharedPorts: this.#sharedPorts,
    };
    this.#tables = [new FamilyTable("IPv4", common), new FamilyTable("IPv6", common)];
    for (const table of this.#tables) {
      const isInKernel = common.localhostNodePorts && table.family === "IPv4";
      if (!isInKernel && namesLocalhost(this.#options.nodeportAddresses, table.family))
        this.#listeners.set(table, new LocalhostListeners(table.family, { clock: this.#clock, log: this.#log, metrics: this.metrics }));
    }
  }

  async start(): Promise<void> {
    const serviceInformer = this.#informers.for(services);
    const sliceInformer = this.#informers.for(endpointSlices).addIndex("service", (s) => {
      const key = serviceOf(s);
      return key ? [key] : [];
    });
    const nodeInformer = this.#informers.for(nodes, { fieldSelector: `metadata.name=${this.#options.nodeName}` });
    const cidrInformer = this.#informers.for(serviceCidrs);
    const networksChanged = () => this.#networksChanged();
    this.#undo.push(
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
      nodeInformer.on({ add: (n) => this.#moved(n), update: (_, n) => this.#moved(n) }),
      cidrInformer.on({ add: networksChanged, update: networksChanged, delete: networksChanged }),
    );
    networksChanged();
    if (this.#options.informers === undefined) this.#informers.start();
    await Promise.all([serviceInformer.synced, sliceInformer.synced, nodeInformer.synced, this.#adaptToNft()]);
    if (this.#stopped) return;
    this.#followRoutes();
    this.#started = true;
    if (this.#options.status) this.#status = serveStatus(this, this.#options.status, this.#log);
    await this.#run();
    if (this.#trouble) throw new Error(this.#trouble);
    // After the table, which holds the guard against what this lets in.
    this.#options.setSysctl?.("net/ipv4/conf/all/route_localnet", "1");
    this.#scheduleResync();
  }

  async #adaptToNft(): Promise<void> {
    const version = (await this.#nft.version()).trim();
    if (!needsChainPerService(version)) return;
    this.#log.info("Using one chain per Service; with nft 1.0.6 or newer, endpoint updates are faster in large clusters", { version });
    for (const table of this.#tables) table.useChainPerService();
  }

  notReady(): string | undefined {
    return this.#stopped ? "stopped" : (this.#trouble ?? this.#informers.trouble);
  }

  get isLeaving(): boolean {
    return this.#isLeaving;
  }

  /** Ends it; what the kernel does for services goes on until cleanup(). */
  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#timer?.cancel();
    this.#resync?.cancel();
    this.#listLater?.cancel();
    this.#routeTimer?.cancel();
    this.#conflictTimer?.cancel();
    for (const undo of this.#undo) undo();
    if (this.#options.informers === undefined) await this.#informers.stop();
    await this.#busy;
    for (const listeners of this.#listeners.values()) await listeners.sync([]);
    await Promise.all([this.#healthChecks.stop(), this.#events.stop(), ...this.#status.map((server) => server.stop())]);
  }

  /** Which endpoints are near, and what a load balancer lets in, may be others where the node is elsewhere. */
  #moved(node: coreV1.Node): void {
    this.#isLeaving = isLeaving(node);
    const { metadata, status } = node;
    const addresses = (status?.addresses ?? []).filter((a) => a.type === "InternalIP").map((a) => a.address);
    const place = { node: this.#options.nodeName, zone: metadata.labels?.[ZONE_LABEL], addresses };
    if (JSON.stringify(place) === JSON.stringify(this.#place)) return;
    this.#place = place;
    if (this.#options.nodeportAddresses.includes("primary")) this.#networksChanged();
    for (const service of this.#informers.for(services).lister.list()) this.#mark(keyOf(service));
  }

  #networksChanged(): void {
    const added = this.#informers.for(serviceCidrs).lister.list();
    const all = [...(this.#options.serviceCidrs ?? []), ...added.flatMap((c) => c.spec?.cidrs ?? [])];
    for (const table of this.#tables) table.setNetworks({ serviceCidrs: all, routed: this.#routed });
    const { nodeportAddresses: listed } = this.#options;
    if (listed.length > 0)
      for (const table of this.#tables) table.setNodePortNetworks(nodePortNetworks(listed, table.family, this.#place.addresses));
    this.#networksDirty = true;
    if (this.#started) this.#schedule();
  }

  #serviceWritten(service: coreV1.Service, before?: coreV1.Service): void {
    this.#serviceChanged(service);
    const problemOf = (s: coreV1.Service) => annotationProblem(s, this.#options.serviceLoadBalancing);
    const problem = problemOf(service);
    if (problem && problem !== (before && problemOf(before)))
      this.#events.event(referenceTo(service, services), "Warning", "InvalidLoadBalancing", problem);
  }

  #serviceChanged(service: coreV1.Service): void {
    this.metrics.serviceChanged();
    this.#mark(keyOf(service));
  }

  #sliceChanged(slice: discoveryV1.EndpointSlice, before?: discoveryV1.EndpointSlice): void {
    this.metrics.endpointsChanged();
    const time = Date.parse(slice.metadata.annotations?.[TRIGGER_TIME] ?? "");
    if (!Number.isNaN(time) && this.#started) this.#changedAt.push(time);
    for (const key of new Set([serviceOf(slice), before && serviceOf(before)])) if (key) this.#mark(key);
  }

  #mark(service: string): void {
    this.#dirty.add(service);
    this.metrics.queued(this.#clock.now());
    if (this.#started) this.#schedule();
  }

  /** Soon when it was quiet, else when the interval is over. */
  #schedule(): void {
    if (this.#timer || this.#busy || this.#stopped) return;
    const period = this.#options.nftablesMinSyncPeriod;
    // Not the machine's clock: set back by an hour, it would put off the next sync by as much.
    const now = this.#clock.elapsed();
    this.#tokens = Math.min(BURST, this.#tokens + (now - this.#tokensAt) / period);
    this.#tokensAt = now;
    const backoff = this.#failures === 0 ? 0 : Math.min(MAX_RETRY, 100 * 2 ** this.#failures);
    const delay = Math.max(backoff, this.#tokens >= 1 ? DEBOUNCE : (1 - this.#tokens) * period);
    this.#timer = this.#clock.after(delay, () => {
      this.#timer = undefined;
      // The end of the one that runs now schedules the next.
      if (this.#busy) return;
      void this.#run();
    });
  }

  /** One sync at a time; what came meanwhile has the next. */
  async #run(): Promise<void> {
    this.#tokens--;
    this.#syncs++;
    this.#busy = this.#syncAndTell();
    await this.#busy;
    this.#busy = undefined;
    if (this.#dirty.size > 0 || this.#networksDirty || this.#failures > 0) this.#schedule();
  }

  async #syncAndTell(): Promise<void> {
    try {
      await this.#sync();
      this.#failures = 0;
      this.#trouble = undefined;
    } catch (error) {
      this.#failures++;
      this.metrics.failed();
      this.#trouble = `sync of the nftables table failed: ${error instanceof Error ? error.message : String(error)}`;
      this.#log.error("Failed to sync the nftables table; will recreate it", error, { table: this.#options.tableName });
    }
  }

  async #sync(): Promise<void> {
    const began = this.#clock.now();
    const changed = this.#changedAt.splice(0);
    this.#compile();
    let changes = 0;
    // Each on its own: a kernel that refuses IPv6 still has what IPv4 needs.
    for (const table of this.#tables) changes += await table.apply(this.#nft);
    await this.#syncListeners();
    if (changes > 0) this.#noteListingLater();
    const now = this.#clock.now();
    this.metrics.synced(now - began, now, changed);
    if (changes > 0) this.#log.info("Synced nftables rules", { changes, ms: now - began }, 3);
    for (const table of this.#tables) {
      const udp = table.takeUdpChanges();
      if (udp.length === 0) continue;
      this.metrics.conntrackDeleted(await cleanStale(this.#conntrack, table.family, udpFrontends(udp), localAddress()));
    }
  }

  async #syncListeners(): Promise<void> {
    for (const [table, listeners] of this.#listeners) if (!this.#stopped) await listeners.sync(table.ports);
  }

  /** The rules of what is dirty. */
  #compile(): void {
    const sliceLister = this.#informers.for(endpointSlices).lister;
    this.#networksDirty = false;
    this.#claimPorts();
    for (const key of this.#dirty) {
      const service = this.#service(key);
      const slices = sliceLister.byIndex("service", key);
      for (const table of this.#tables) table.set(key, service, slices, this.#place);
      this.#healthChecks.set(key, service, healthCheckOf(service, slices, this.#place.node));
    }
    this.#dirty.clear();
  }

  /** A Service as far as it is proxied. */
  #service(key: string): coreV1.Service | undefined {
    const service = this.#informers.for(services).lister.get(key);
    const { gates } = this.described;
    const allowsExternalIPs = !gates.atLeast("1.36") || gates.enabled("AllowServiceExternalIPs");
    return !service || allowsExternalIPs ? service : { ...service, spec: { ...service.spec, externalIPs: [] } };
  }

  #claimPorts(): void {
    const shared = this.#sharedPorts;
    if (!shared) return;
    for (const key of this.#dirty) shared.set(key, this.#service(key));
    for (const key of shared.settle()) this.#dirty.add(key);
    this.#conflictTimer?.cancel();
    if (shared.conflicting.length === 0) return;
    this.#conflictTimer = this.#clock.after(CONFLICT_PERIOD, () => {
      for (const key of shared.conflicting) this.#mark(key);
    });
  }

  #reportConflict(key: string, message: string): void {
    this.#log.warn(message, { service: key });
    const service = this.#informers.for(services).lister.get(key);
    if (service) this.#events.event(referenceTo(service, services), "Warning", "PortInUse", message);
  }

  /** When changes have stopped coming: a list of a big table takes its time. */
  #noteListingLater(): void {
    // The regular look takes note.
    if (this.#tables.some((t) => t.isLarge)) return;
    this.#listLater?.cancel();
    this.#listLater = this.#clock.after(LIST_DELAY, () => void this.resync());
  }

  /** Leaves to the machine what its routes lead to. */
  #followRoutes(): void {
    const { routed } = this.#options;
    if (!routed) return;
    try {
      const found = routed();
      if (found.join() !== this.#routed.join()) {
        this.#log.info("Excluding CIDRs that the host routes elsewhere from the service range", { networks: found.join(" ") });
        this.#routed = found;
        this.#networksChanged();
      }
    } catch (error) {
      this.#log.error("Failed to list host routes", error);
    }
    if (!this.#stopped) this.#routeTimer = this.#clock.after(ROUTE_PERIOD, () => this.#followRoutes());
  }

  #scheduleResync(): void {
    if (this.#stopped) return;
    this.#resync = this.#clock.after(this.#options.nftablesSyncPeriod, () => {
      void this.resync().finally(() => this.#scheduleResync());
    });
  }

  /** Compares what the kernel has with what it had after the last sync, and makes the table anew where they differ. The first time it only takes note. */
  async resync(): Promise<void> {
    this.#healthChecks.retry();
    if (this.#listeners.size > 0) await this.#syncListeners();
    await this.#busy;
    const before = this.#syncs;
    // Tables of another network namespace have another number.
    const generation = this.#options.commandPrefix?.length ? undefined : nftablesGeneration();
    if (generation !== undefined && generation === this.#looked) return;
    try {
      const tables = this.#tables.filter((t) => t.needed);
      const found = await Promise.all(tables.map((t) => t.list(this.#nft)));
      if (this.#stopped) return;
      // It may be from before the sync, or from within it.
      if (this.#syncs !== before) return await this.#busy;
      if (tables.filter((t, i) => !t.recognizes(found[i])).length === 0) {
        this.#looked = generation;
        return;
      }
    } catch (error) {
      this.#log.error("Failed to check the nftables table", error, { table: this.#options.tableName });
      return;
    }
    this.#log.warn("Another program changed the nftables table; recreating it", { table: this.#options.tableName });
    this.metrics.repaired();
    await this.#run();
  }
}

function localAddress(): (ip: string) => boolean {
  const own = new Set(Object.values(networkInterfaces()).flatMap((list) => (list ?? []).map((a) => a.address)));
  return (ip) => own.has(ip);
}

/** Removes a proxy's tables, its rules in other firewalls, and with them all that it did. Does nothing where there is none. */
export async function cleanup(tableName: string, commandPrefix: readonly string[] = []): Promise<void> {
  const nft = new Nft(commandPrefix);
  for (const { ip } of Object.values(words)) {
    const id = { family: ip, name: tableName };
    // A kernel without IPv6 says that it has no such table, and refuses to delete one.
    if ((await nft.list(id)) !== undefined) await nft.delete(id);
  }
  await new Firewall(tableName, commandPrefix).close();
}
