// The userspace mode: the relay accepts the traffic of Services, and connects to their endpoints.
// It needs neither nftables nor conntrack.
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as discoveryV1 from "../api/gen/discovery/v1.ts";
import { type Family, overlaps, parseNetwork } from "../api/rules/ip.ts";
import { IpRoute } from "../network/iproute.ts";
import type { ListedRoute } from "../network/kernel/routes.ts";
import { chooseMasquerade, NO_MASQUERADE, removeMasquerade } from "../network/masquerade/mod.ts";
import type { Masquerade } from "../network/masquerade/model.ts";
import { namespaceOf } from "../network/nft.ts";
import type { Frontend } from "../network/relay/model.ts";
import { describeFailure, type ListenFailure, Relay } from "../network/relay/relay.ts";
import { localNetworks, withoutOverlaps } from "../network/route-sets.ts";
import { VirtualAddresses } from "../network/virtual-addresses.ts";
import { watchNetwork } from "../network/watcher.ts";
import { canSetSysctl } from "../platform/linux/proc-sys.ts";
import { listTcpConnections } from "../platform/linux/tcp-connections.ts";
import type { Timer } from "../platform/time/clock.ts";
import { deleteTables } from "./family-table.ts";
import { nodePortNetworks } from "./node-port-addresses.ts";
import type { Proxier, ProxierOptions } from "./proxier.ts";
import { type ServicePort, servicePorts } from "./service-ports.ts";
import type { ServiceNetworks } from "./table.ts";
import type { LocalNode } from "./topology.ts";
import { masqueradeOptions } from "./userspace-cleanup.ts";
import { drainingRoutes, type ServiceRoutes } from "./userspace-draining.ts";
import {
  type NodeNetwork,
  nodePortAddresses,
  planService,
  type ServicePlan,
} from "./userspace-frontends.ts";
import { serviceLink } from "./userspace-names.ts";
import { SessionFile } from "./userspace-sessions.ts";

const families: readonly Family[] = ["IPv4", "IPv6"];
/** Milliseconds between attempts to listen on a port that is in use. */
const RETRY_PERIOD = 2000;

interface ServiceState {
  ports: Record<Family, ServicePort[]>;
  plans: ServicePlan[];
}

/** The Service CIDRs that no route of the host includes. A narrower route wins by itself. */
const rejectedCidrs = ({ serviceCidrs, hostRoutedCidrs }: ServiceNetworks): string[] =>
  families
    .flatMap((family) => withoutOverlaps(family, serviceCidrs))
    .filter((cidr) => {
      const own = parseNetwork(cidr);
      return !hostRoutedCidrs
        .map(parseNetwork)
        .some((routed) => routed.prefix < own.prefix && overlaps(routed, own));
    });

const hasSctp = (state: ServiceState | undefined): boolean =>
  families.some((family) => state?.ports[family].some(({ protocol }) => protocol === "sctp"));

const expectsClientAddress = (state: ServiceState | undefined): boolean =>
  families.some((family) =>
    state?.ports[family].some((port) => port.externalPolicyLocal && !port.isGateway),
  );

const CLIENT_ADDRESS_LOST =
  "In kube-proxy's userspace mode, pods see the node as their client despite externalTrafficPolicy: Local; restrict clients with loadBalancerSourceRanges";

export class UserspaceProxier implements Proxier {
  readonly subject = "the routes and sockets of Services";
  readonly #options: ProxierOptions;
  readonly #prefix: readonly string[];
  readonly #relay: Relay;
  readonly #addresses: VirtualAddresses;
  readonly #masquerades = new Map<Family, Masquerade>();
  /** By Service key. */
  readonly #services = new Map<string, ServiceState>();
  #serviceNetworks: ServiceNetworks = { serviceCidrs: [], hostRoutedCidrs: [] };
  #nodeIPs: readonly string[] | undefined;
  /** The node's own addresses, as CIDRs of both families. */
  #localNetworks: readonly string[] = [];
  #networks: readonly NodeNetwork[] = [];
  #sessionFile: SessionFile | undefined;
  #routes: ServiceRoutes = { addresses: [], ports: [] };
  #needsMasqueradeCheck = true;
  /** The problems that have been reported, and still exist. */
  #problems = new Set<string>();
  #reportedOverLimit = 0;
  #retry: Timer | undefined;
  #unwatchNetwork: (() => Promise<void>) | undefined;
  #stopped = false;

  constructor(options: ProxierOptions) {
    this.#options = options;
    this.#prefix = options.commandPrefix ?? [];
    this.#relay = new Relay({ log: options.log, netns: namespaceOf(this.#prefix) || undefined });
    this.#addresses = new VirtualAddresses(serviceLink(options.tableName), this.#prefix);
    options.metrics.observeRelay(() => this.#relay.counts);
    options.metrics.observeKernel(() => this.#relay.kernelCounts);
  }

  async prepare(): Promise<void> {
    const { sessionFile } = this.#options;
    if (sessionFile) this.#sessionFile = new SessionFile(sessionFile, this.#relay, this.#options);
    const [routes] = await Promise.all([
      new IpRoute(this.#prefix).routes(),
      // The rules of the nftables mode would take the traffic, with outdated endpoints.
      deleteTables(this.#options.tableName, this.#prefix),
      // A process that was killed could not do this.
      this.#addresses.suspendRejections(),
      ...families.map((family) => this.#chooseMasquerade(family)),
    ]);
    this.#setLocalNetworks(routes);
  }

  start(): void {
    // All connections to an endpoint come from one address, whose ports TIME_WAIT would use up.
    const reuse = "net/ipv4/tcp_tw_reuse";
    if (canSetSysctl(reuse)) this.#options.setSysctl?.(reuse, "1");
    if (this.#prefix.length > 0) return;
    this.#unwatchNetwork = watchNetwork(async ({ routes }) => {
      // A sync may have changed the routes since they were listed.
      if (this.#setLocalNetworks(routes) || this.#addresses.lacksRoutes(routes))
        await this.#checkRoutes();
    });
  }

  setNetworks(networks: ServiceNetworks, nodeIPs: readonly string[] | undefined): void {
    this.#serviceNetworks = networks;
    this.#nodeIPs = nodeIPs;
    this.#needsMasqueradeCheck = true;
  }

  set(
    key: string,
    service: coreV1.Service | undefined,
    slices: readonly discoveryV1.EndpointSlice[],
    localNode: LocalNode,
  ): void {
    const { serviceLoadBalancing, sharedPorts, warn } = this.#options;
    const portsOf = (family: Family): ServicePort[] =>
      (service ? servicePorts(service, slices, localNode, family, serviceLoadBalancing) : []).map(
        (port) => sharedPorts?.withoutConflicts(key, port) ?? port,
      );
    const before = this.#services.get(key);
    const state = { ports: { IPv4: portsOf("IPv4"), IPv6: portsOf("IPv6") }, plans: [] };
    if (JSON.stringify(before?.ports) === JSON.stringify(state.ports)) return;
    if (hasSctp(state) && !hasSctp(before))
      warn(key, "UnsupportedProtocol", "kube-proxy's userspace mode does not serve SCTP ports");
    if (expectsClientAddress(state) && !expectsClientAddress(before))
      warn(key, "ClientAddressLost", CLIENT_ADDRESS_LOST);
    if (service?.spec?.sessionAffinity === "ClientIP") this.#sessionFile?.followAffinity();
    if (service) this.#services.set(key, state);
    else this.#services.delete(key);
    this.#plan(key, state);
  }

  async apply(): Promise<void> {
    const networks = families.map((family) => this.#networkOf(family));
    if (JSON.stringify(networks) !== JSON.stringify(this.#networks)) {
      this.#networks = networks;
      for (const [key, state] of this.#services) this.#plan(key, state);
    }
    // The sockets come first, so that a new Service refuses no client.
    const failures = await this.#relay.apply();
    this.#routes = await this.#neededRoutes();
    const routeErrors = await this.#addresses.sync({
      ...this.#routes,
      unreachable: rejectedCidrs(this.#serviceNetworks),
    });
    this.#report(failures, routeErrors);
    this.#options.sharedPorts?.setSockets(this.#nodeSockets(failures));
    if (this.#needsMasqueradeCheck) await this.#ensureMasquerades();
  }

  async resync(): Promise<void> {
    const { log } = this.#options;
    const { overLimit } = this.#relay.counts;
    if (overLimit > this.#reportedOverLimit)
      log.warn("Reset new connections, because too many were open", {
        count: overLimit - this.#reportedOverLimit,
      });
    this.#reportedOverLimit = overLimit;
    this.#needsMasqueradeCheck = true;
    await this.#checkRoutes().catch((error) => log.error("Failed to list routes", error));
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#unwatchNetwork?.();
    await this.#options.loop.running();
    this.#retry?.cancel();
    await this.#addresses.suspendRejections();
    await this.#sessionFile?.close();
    // The resets of open connections need the link.
    await this.#relay.stop();
    await this.#addresses.stop();
    for (const masquerade of this.#masquerades.values()) await masquerade.stop?.();
  }

  /** The next sync, at the latest that of `resync`, drops the routes whose connections have ended. */
  async #neededRoutes(): Promise<ServiceRoutes> {
    const plans = [...this.#services.values()].flatMap((state) => state.plans);
    const addresses = plans.flatMap((plan) => plan.addresses);
    const ports = plans.flatMap((plan) => plan.ports);
    const draining = await drainingRoutes(this.#routes, { addresses, ports }, () =>
      listTcpConnections(this.#addresses.netns),
    );
    return {
      addresses: [...addresses, ...draining.addresses],
      ports: [...ports, ...draining.ports],
    };
  }

  /** Those on the node's own addresses. A port that another program has stays closed. */
  #nodeSockets(failures: readonly ListenFailure[]): Frontend[] {
    const failed = new Set(failures.map(({ frontend }) => `${frontend.port}/${frontend.protocol}`));
    return [...this.#services.values()]
      .flatMap(({ plans }) => plans.flatMap(({ frontends }) => frontends))
      .filter(({ netns, port, protocol }) => !netns && !failed.has(`${port}/${protocol}`));
  }

  #plan(key: string, state: ServiceState): void {
    state.plans = this.#networks.map((network) =>
      planService(state.ports[network.family], network),
    );
    const isGateway = families.some((family) => state.ports[family][0]?.isGateway);
    const clientRecordDir = isGateway ? this.#options.clientRecordDir : undefined;
    this.#relay.set(
      key,
      state.plans
        .flatMap(({ frontends }) => frontends)
        .map((frontend) => ({ ...frontend, followsBackends: true, clientRecordDir })),
    );
  }

  #networkOf(family: Family): NodeNetwork {
    const { podCidrs, hostCidrs = [], nodeportAddresses, setSysctl } = this.#options;
    const own = withoutOverlaps(family, this.#localNetworks);
    const allowed = nodePortNetworks(nodeportAddresses, family, this.#nodeIPs);
    return {
      family,
      podCidrs: withoutOverlaps(family, podCidrs),
      hostCidrs: withoutOverlaps(family, hostCidrs),
      serviceCidrs: withoutOverlaps(family, this.#serviceNetworks.serviceCidrs),
      localNetworks: own,
      nodePortAddresses: nodePortAddresses(family, allowed, own, setSysctl !== undefined),
      netns: this.#addresses.netns,
    };
  }

  /** Returns whether the node's addresses have changed. */
  #setLocalNetworks(routes: readonly ListedRoute[]): boolean {
    const before = this.#localNetworks;
    this.#localNetworks = families.flatMap((family) => localNetworks(family, routes));
    return before.join() !== this.#localNetworks.join();
  }

  /** Follows the node's addresses, and restores what other programs have removed. */
  async #checkRoutes(): Promise<void> {
    const { loop, log, metrics } = this.#options;
    await loop.running();
    const syncs = loop.count();
    const routes = await new IpRoute(this.#prefix).routes();
    if (this.#stopped) return;
    this.#setLocalNetworks(routes);
    if (loop.running() || loop.count() !== syncs) return loop.request();
    if (this.#addresses.lacksRoutes(routes)) {
      log.warn("Another program removed the routes of Services; restoring them");
      metrics.recordDriftRepair();
      this.#addresses.invalidate();
    }
    await loop.run();
  }

  #masqueradeSources(family: Family): string[] {
    const { podCidrs, masqueradeCidrs = podCidrs } = this.#options;
    return withoutOverlaps(family, masqueradeCidrs);
  }

  async #chooseMasquerade(family: Family): Promise<void> {
    const { tableName, podCidrs, log } = this.#options;
    if (withoutOverlaps(family, podCidrs).length === 0) return;
    const options = masqueradeOptions(family, tableName, this.#prefix);
    // An earlier process may have had --masquerade-pod-egress.
    if (this.#masqueradeSources(family).length === 0)
      return this.#addresses.hasLeftovers() ? removeMasquerade(options) : undefined;
    const masquerade = await chooseMasquerade(options);
    if (!masquerade) return log.warn(`Found no way to masquerade; ${NO_MASQUERADE}`, { family });
    log.info("Masquerading the pods' egress", { family, through: masquerade.name });
    this.#masquerades.set(family, masquerade);
  }

  async #ensureMasquerades(): Promise<void> {
    const { podCidrs, nodeCidrs = [], tableName } = this.#options;
    const except = [...podCidrs, ...nodeCidrs, ...this.#serviceNetworks.serviceCidrs];
    for (const [family, masquerade] of this.#masquerades)
      await masquerade.ensure({
        sources: this.#masqueradeSources(family),
        except: withoutOverlaps(family, except),
        exceptLink: serviceLink(tableName),
      });
    this.#needsMasqueradeCheck = false;
  }

  /** Reports each problem once, and tries the ports again. */
  #report(failures: readonly ListenFailure[], routeErrors: readonly string[]): void {
    const { warn, log, clock, loop } = this.#options;
    const known = this.#problems;
    this.#problems = new Set(routeErrors);
    for (const error of routeErrors)
      if (!known.has(error)) log.error("Failed to route a port of an external IP", error);
    for (const failure of failures) {
      const message = `Failed to listen on ${describeFailure(failure)}; will retry`;
      const problem = `${failure.owner} ${message}`;
      if (!known.has(problem)) warn(failure.owner, "FailedToListen", message);
      this.#problems.add(problem);
    }
    this.#retry?.cancel();
    if (failures.length > 0) this.#retry = clock.after(RETRY_PERIOD, () => loop.request());
  }
}
