// The sync loop: watches Services and EndpointSlices, and passes their changes to the proxier of its
// mode at a bounded frequency.

import { type ComponentInfo, componentInfo } from "../api/features/z-pages.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as discoveryV1 from "../api/gen/discovery/v1.ts";
import { type FlagValues, type Settings, withDefaults } from "../api/options/settings.ts";
import {
  explainUnusablePorts,
  MAX_ADDRESS_PORTS,
  serviceKeyOf,
} from "../api/rules/endpoint-slices.ts";
import type { ProxyMode } from "../api/rules/proxy-mode.ts";
import {
  clusterIPsOf,
  externalAddressesOf,
  surplusAddressesOf,
  withoutExternalAddresses,
} from "../api/rules/services.ts";
import { ZONE_LABEL } from "../api/rules/well-known.ts";
import type { KubernetesVersion } from "../api/version.ts";
import { EventRecorder, referenceTo } from "../client/events.ts";
import { InformerFactory } from "../client/informer.ts";
import { rateLimited } from "../client/rate-limit.ts";
import { endpointSlices, keyOf, nodes, serviceCidrs, services } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import { Firewall } from "../network/firewall/firewall.ts";
import { hasMirroredLoopback } from "../network/mirrored-loopback.ts";
import type { Component, ComponentFinding } from "../platform/component.ts";
import { errorMessage } from "../platform/errors.ts";
import { FailureLog } from "../platform/failure-log.ts";
import { healthPaths } from "../platform/health-endpoints.ts";
import { type Logger, logger } from "../platform/log.ts";
import { backoffDelay } from "../platform/time/backoff.ts";
import { type Clock, realClock, type Timer } from "../platform/time/clock.ts";
import { TokenBucket } from "../platform/time/token-bucket.ts";
import { applyConntrackSettings } from "./conntrack-sysctls.ts";
import { deleteTables } from "./family-table.ts";
import { HealthChecks, healthCheckHosts, healthCheckOf } from "./health-checks.ts";
import { annotationError } from "./load-balancing.ts";
import { Metrics, newTriggerTime } from "./metrics.ts";
import { removeLocalReplyRoute } from "./mirrored.ts";
import { NftablesProxier } from "./nftables-proxier.ts";
import { nodePortProblem } from "./own-addresses.ts";
import type { NetworkOptions, Proxier } from "./proxier.ts";
import { proxyOptions } from "./settings.ts";
import { type ServiceClaims, SharedPorts } from "./shared-ports.ts";
import {
  isNodeTerminating,
  type ProxyStatus,
  type StatusAddresses,
  type StatusServer,
  serveStatus,
} from "./status.ts";
import { SyncHealth } from "./sync-health.ts";
import { type LocalNode, nodeIPsOf } from "./topology.ts";
import { cleanUpUserspace } from "./userspace-cleanup.ts";
import { UserspaceProxier } from "./userspace-proxier.ts";

type ProxySettings = Settings<typeof proxyOptions>;

export interface ProxyOptions extends NetworkOptions, Partial<ProxySettings> {
  /** Default: nftables. */
  mode?: ProxyMode | undefined;
  kubernetesVersion: KubernetesVersion;
  transport: ApiTransport;
  /** Informers that other components share. Their owner starts and stops them. */
  informers?: InformerFactory;
  /** Lets another component watch the same informers. Called before they start. */
  onInformers?: ((informers: InformerFactory) => void) | undefined;
  nodeName: string;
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
   * Keeps the proxy from taking node ports and external IPs that another cluster on the machine
   * has.
   */
  portClaims?: ServiceClaims;
  /** Where to serve health checks and metrics. Addresses that are in use are skipped. */
  status?: StatusAddresses;
  /** False leaves NodePorts on 127.0.0.1 unserved, although `setSysctl` is given. */
  usesLocalhost?: boolean;
  /** What /flagz shows; by default the settings. */
  flags?: FlagValues;
  clock?: Clock;
  log?: Logger;
}

/** Milliseconds to wait for related changes before a sync. */
const DEBOUNCE = 3;
/** The number of syncs that may ignore the minimum sync period. */
const BURST = 2;
const retryBackoff = { initial: 100, max: 30_000 };
/** Milliseconds between checks of the host's routes. */
const POLL_PERIOD = 1_000;
/** Milliseconds between attempts to claim a port that another cluster on this machine is using. */
const CONFLICT_PERIOD = 2_000;

const proxiers = { nftables: NftablesProxier, userspace: UserspaceProxier };

export class KubeProxy implements Component, ProxyStatus {
  readonly name = "kube-proxy";
  readonly mode: ProxyMode;
  readonly metrics: Metrics;
  readonly componentInfo: ComponentInfo;
  readonly syncHealth: SyncHealth;
  readonly #options: ProxyOptions & ProxySettings;
  readonly #informers: InformerFactory;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #proxier: Proxier;
  readonly #events: EventRecorder;
  readonly #healthChecks: HealthChecks;
  readonly #sharedPorts: SharedPorts | undefined;
  #conflictTimer: Timer | undefined;
  #localNode: LocalNode;
  #podCidrs: readonly string[] = [];
  #isNodeTerminating = false;
  #status: readonly StatusServer[] = [];
  readonly #dirty = new Set<string>();
  /** The messages of `#reportIgnored` that still hold, by Service key. */
  readonly #ignored = new Map<string, Set<string>>();
  readonly #removeHandlers: (() => void)[] = [];
  #triggerTimes: number[] = [];
  readonly #syncLimit: TokenBucket;
  #timer: Timer | undefined;
  #resync: Timer | undefined;
  #runningSync: Promise<void> | undefined;
  #syncCount = 0;
  #notReadyReason: string | undefined = "waiting for the Service and endpoint caches to sync";
  #failures = 0;
  #hostRoutedCidrs: readonly string[] = [];
  #pollTimer: Timer | undefined;
  #networksDirty = false;
  #started = false;
  readonly #stop = new AbortController();
  readonly #failureLog: FailureLog;

  constructor(options: ProxyOptions) {
    this.componentInfo = componentInfo("kube-proxy", proxyOptions, options, [
      ...healthPaths,
      "/metrics",
      "/proxyMode",
    ]);
    this.metrics = new Metrics(this.componentInfo.gates, () => this.#informers.trouble);
    this.#clock = options.clock ?? realClock;
    const settings = withDefaults(proxyOptions, options);
    const measured = this.metrics.requests.wrap(options.transport);
    const transport = rateLimited(measured, settings, this.#clock, this.#stop.signal);
    this.#options = { ...options, ...settings, transport };
    this.#syncLimit = new TokenBucket(1000 / this.#options.nftablesMinSyncPeriod, BURST);
    this.syncHealth = new SyncHealth(this.#clock, 2 * settings.nftablesSyncPeriod);
    this.#log = options.log ?? logger("kube-proxy");
    this.#informers =
      options.informers ?? new InformerFactory(transport, { clock: this.#clock, log: this.#log });
    const { nodeName } = options;
    this.#localNode = { node: nodeName };
    this.#events = new EventRecorder(transport, {
      component: "kube-proxy",
      host: nodeName,
      clock: this.#clock,
      log: this.#log,
    });
    this.#healthChecks = new HealthChecks({
      isHealthy: () => !this.syncHealth.isStuck,
      hosts: () => healthCheckHosts(settings.nodeportAddresses, this.#localNode.addresses),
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
      new SharedPorts(options.portClaims, (key, message) => this.#warn(key, "PortInUse", message));
    this.mode = options.mode ?? "nftables";
    this.#proxier = new proxiers[this.mode]({
      ...this.#options,
      ...(options.usesLocalhost === false && { setSysctl: undefined }),
      gates: this.componentInfo.gates,
      loop: {
        count: () => this.#syncCount,
        running: () => this.#runningSync,
        run: () => this.#run(),
        request: () => this.#requestSync(),
      },
      sharedPorts: this.#sharedPorts,
      warn: (key, reason, message) => this.#warn(key, reason, message),
      metrics: this.metrics,
      clock: this.#clock,
      log: this.#log,
    });
    this.#failureLog = new FailureLog({
      log: this.#log,
      clock: this.#clock,
      severity: "error",
      recovery: "Synced the rules for Services",
    });
  }

  async start(): Promise<void> {
    const serviceInformer = this.#informers
      .for(services)
      .addIndex("clusterIP", ({ spec }) => clusterIPsOf(spec))
      .addIndex("externalIP", externalAddressesOf);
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
        add: (s) => this.#sliceWritten(s),
        update: (before, s) => this.#sliceWritten(s, before),
        delete: (s) => this.#sliceChanged(s),
      }),
      nodeInformer.on({
        add: (n) => this.#onNodeChange(n),
        update: (_, n) => this.#onNodeChange(n),
        delete: () => (this.#isNodeTerminating = true),
      }),
      cidrInformer.on({ add: networksChanged, update: networksChanged, delete: networksChanged }),
    );
    const { pools } = this.#options;
    if (pools) this.#removeHandlers.push(pools.onChange(networksChanged));
    networksChanged();
    this.#options.onInformers?.(this.#informers);
    if (this.#options.informers === undefined) this.#informers.start();
    await Promise.all([
      serviceInformer.synced,
      sliceInformer.synced,
      nodeInformer.synced,
      this.#proxier.prepare(),
    ]);
    if (this.#stop.signal.aborted) return;
    this.#poll();
    this.#started = true;
    if (this.#options.status) this.#status = serveStatus(this, this.#options.status, this.#log);
    await this.#run();
    if (this.#notReadyReason) throw new Error(this.#notReadyReason);
    if (this.#stop.signal.aborted) return;
    this.#proxier.start();
    const { setSysctl } = this.#options;
    if (setSysctl)
      applyConntrackSettings(this.#options, setSysctl, this.#log, this.#proxier.lacksOwnTimeouts);
    this.#scheduleResync();
    this.#announce(nodeInformer.lister.size > 0);
  }

  #announce(hasNode: boolean): void {
    const { nodeName, nodeportAddresses } = this.#options;
    const node = { apiVersion: "v1", kind: "Node", name: nodeName, uid: nodeName };
    this.#events.event(node, "Normal", "Starting", "", { action: "StartKubeProxy" });
    // The kubelet may still be registering it, but a wrong name breaks every Local traffic policy.
    if (!hasNode) this.#log.info("The Node does not exist yet", { node: nodeName });
    const problem = hasNode && nodePortProblem(nodeportAddresses, this.#localNode.addresses);
    if (problem) this.#log.warn(problem);
  }

  get findings(): ComponentFinding[] {
    const findings = this.#status.flatMap((server): ComponentFinding[] => {
      const detail = server.problem?.();
      return detail ? [{ code: "ProxyPortInUse", detail }] : [];
    });
    const detail = nodePortProblem(this.#options.nodeportAddresses, this.#localNode.addresses);
    return detail ? [...findings, { code: "NodePortsUnserved", detail }] : findings;
  }

  notReady(): string | undefined {
    return this.#stop.signal.aborted
      ? "stopped"
      : (this.#notReadyReason ?? this.#informers.trouble);
  }

  get isNodeTerminating(): boolean {
    return this.#isNodeTerminating;
  }

  /** The nftables mode leaves its rules until `cleanup`. The userspace mode ends its connections. */
  async stop(): Promise<void> {
    if (this.#stop.signal.aborted) return;
    this.#stop.abort();
    this.#timer?.cancel();
    this.#resync?.cancel();
    this.#pollTimer?.cancel();
    this.#conflictTimer?.cancel();
    for (const remove of this.#removeHandlers) remove();
    await this.#proxier.stop();
    if (this.#options.informers === undefined) await this.#informers.stop();
    await Promise.all([
      this.#healthChecks.stop(),
      this.#events.stop(),
      ...this.#status.map((server) => server.stop()),
    ]);
  }

  /** The node's zone affects topology hints, and its addresses affect loadBalancerSourceRanges. */
  #onNodeChange(node: coreV1.Node): void {
    this.#isNodeTerminating = isNodeTerminating(node);
    const { metadata, spec } = node;
    const addresses = nodeIPsOf(node, this.#options.bindAddress);
    const podCidrs = spec?.podCIDRs ?? [];
    if (this.#options.detectLocalMode === "NodeCIDR" && podCidrs.join() !== this.#podCidrs.join()) {
      this.#podCidrs = podCidrs;
      this.#networksChanged();
    }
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
    this.#proxier.setNetworks(
      {
        serviceCidrs: cidrs,
        hostRoutedCidrs: this.#hostRoutedCidrs,
        ...(this.#podCidrs.length > 0 && { nodePodCidrs: this.#podCidrs }),
      },
      this.#localNode.addresses,
    );
    this.#requestSync();
  }

  #requestSync(): void {
    this.#networksDirty = true;
    if (this.#started) this.#schedule();
  }

  #serviceWritten(service: coreV1.Service, before?: coreV1.Service): void {
    // A change of its type can release a Service's cluster IP.
    if (before) this.#markUsersOfClusterIPs(before);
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
    this.#markUsersOfClusterIPs(service);
  }

  #markUsersOfClusterIPs(service: coreV1.Service): void {
    const { lister } = this.#informers.for(services);
    for (const ip of clusterIPsOf(service.spec))
      for (const other of lister.byIndex("externalIP", ip)) this.#markDirty(keyOf(other));
  }

  #sliceWritten(slice: discoveryV1.EndpointSlice, before?: discoveryV1.EndpointSlice): void {
    const time = newTriggerTime(slice, before);
    if (time !== undefined && this.#started) this.#triggerTimes.push(time);
    this.#sliceChanged(slice, before);
  }

  #sliceChanged(slice: discoveryV1.EndpointSlice, before?: discoveryV1.EndpointSlice): void {
    this.metrics.endpointsChanged();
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
    this.syncHealth.changeQueued();
    if (this.#timer || this.#runningSync || this.#stop.signal.aborted) return;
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
      this.#failureLog.succeeded();
      this.#notReadyReason = undefined;
    } catch (error) {
      const { subject } = this.#proxier;
      this.#failures++;
      this.metrics.recordSyncFailure();
      this.#notReadyReason = `sync of ${subject} failed: ${errorMessage(error)}`;
      this.#failureLog.failed(`Failed to sync ${subject}; will retry`, error, {
        table: this.#options.tableName,
      });
    }
  }

  async #syncProxyRules(): Promise<void> {
    const startedAt = this.#clock.now();
    const triggerTimes = this.#triggerTimes.splice(0);
    this.syncHealth.syncStarted();
    this.#compile();
    await this.#proxier.apply();
    this.syncHealth.syncSucceeded();
    this.#healthChecks.apply();
    const now = this.#clock.now();
    this.metrics.recordSync(now - startedAt, now, triggerTimes);
    await this.#proxier.clearStaleFlows?.();
  }

  /** Recomputes the rules of the changed Services. */
  #compile(): void {
    const sliceLister = this.#informers.for(endpointSlices).lister;
    this.#networksDirty = false;
    this.#claimPorts();
    for (const key of this.#dirty) {
      const service = this.#service(key);
      const slices = sliceLister.byIndex("service", key);
      this.#reportIgnored(key, slices);
      try {
        this.#proxier.set(key, service, slices, this.#localNode);
        this.#healthChecks.set(key, service, healthCheckOf(service, slices, this.#localNode.node));
      } catch (error) {
        // A retry would fail alike, and keep the other Services from being synced.
        this.#warn(
          key,
          "FailedToSyncService",
          `Failed to update the Service's rules: ${(error as Error).message}`,
        );
      }
    }
    this.#dirty.clear();
  }

  /** Records an Event, once, for each value of a Service or its slices that has no effect. */
  #reportIgnored(key: string, slices: readonly discoveryV1.EndpointSlice[]): void {
    const service = this.#informers.for(services).lister.get(key);
    const before = this.#ignored.get(key);
    this.#ignored.delete(key);
    if (!service) return;
    const report = (reason: string, message: string | undefined): void => {
      if (!message) return;
      if (!before?.has(message)) this.#warn(key, reason, message);
      this.#ignored.getOrInsertComputed(key, () => new Set()).add(message);
    };
    for (const slice of slices) report("InvalidEndpointPort", explainUnusablePorts(slice));
    const [surplus] = surplusAddressesOf(service);
    report(
      "TooManyAddresses",
      surplus &&
        `Ignoring the external addresses from ${surplus} on: the Service has more than ${MAX_ADDRESS_PORTS} combinations of a port and an address or source range`,
    );
    for (const ip of this.#takenAddresses(service))
      report("AddressInUse", `Ignoring the address ${ip}: it is another Service's cluster IP`);
  }

  #takenAddresses(service: coreV1.Service): string[] {
    const { lister } = this.#informers.for(services);
    return externalAddressesOf(service).filter((ip) =>
      lister.byIndex("clusterIP", ip).some((owner) => owner !== service),
    );
  }

  /** Returns the Service, without the external addresses that it may not have. */
  #service(key: string): coreV1.Service | undefined {
    const stored = this.#informers.for(services).lister.get(key);
    const service =
      stored &&
      withoutExternalAddresses(stored, [
        ...this.#takenAddresses(stored),
        ...surplusAddressesOf(stored),
      ]);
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

  #warn(key: string, reason: string, message: string): void {
    this.#log.warn(message, { service: key });
    const service = this.#informers.for(services).lister.get(key);
    if (service) this.#events.event(referenceTo(service, services), "Warning", reason, message);
  }

  #poll(): void {
    this.#pollRoutes();
    this.#pollTimer = this.#clock.after(POLL_PERIOD, () => this.#poll());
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
    if (this.#stop.signal.aborted) return;
    this.#resync = this.#clock.after(this.#options.nftablesSyncPeriod, () => {
      for (const key of this.#sharedPorts?.syncClaims() ?? []) this.#markDirty(key);
      void this.resync().finally(() => this.#scheduleResync());
    });
  }

  /** Repairs changes by other programs. */
  resync(): Promise<void> {
    this.#healthChecks.retry();
    return this.#proxier.resync();
  }
}

/** Removes the proxy's tables and routes, and its rules in other firewalls, if they exist. */
export async function cleanup(
  tableName: string,
  commandPrefix: readonly string[] = [],
): Promise<void> {
  await deleteTables(tableName, commandPrefix);
  await cleanUpUserspace(tableName, commandPrefix);
  if (hasMirroredLoopback()) await removeLocalReplyRoute(tableName);
  await new Firewall(tableName, commandPrefix).removeRules();
}
