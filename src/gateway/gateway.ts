// The Ingress and Gateway API controller. It watches objects, plans the routing table, serves it,
// and publishes statuses.
import { deepEqual } from "../api/equal.ts";
import { withDefaults } from "../api/options/settings.ts";
import type { BackendReport } from "../api/rules/backend-events.ts";
import { familyOf, parseAddress, parseNetwork } from "../api/rules/ip.ts";
import { explainMissingPorts } from "../api/rules/missing-ports.ts";
import { isInUserspaceMode } from "../api/rules/proxy-mode.ts";
import { unknownClient } from "../api/rules/unknown-client.ts";
import { endpointSlices, keyOf, services } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import { ExponentialLimiter, WorkQueue } from "../client/workqueue.ts";
import { clientRecordPath, readClientRecord } from "../network/relay/client-records.ts";
import type { Component } from "../platform/component.ts";
import type { KeyPair } from "../platform/crypto/certificate.ts";
import { logger } from "../platform/log.ts";
import { waitAtMost } from "../platform/time/wait.ts";
import { randomUUID } from "../platform/uuid.ts";
import { ipOf } from "../rpc/model/peer.ts";
import { Caches } from "./caches.ts";
import { portName } from "./core/exposure.ts";
import { withLocalhostService } from "./core/localhost.ts";
import type { Plan } from "./core/model.ts";
import { buildPlan } from "./core/plan.ts";
import { BackendMonitor } from "./data/backend-monitor.ts";
import { Balancer } from "./data/balancer.ts";
import { preferringFamilyOf, systemResolver } from "./data/external.ts";
import type { DataPath } from "./data/port.ts";
import { HostPorts, ServicePorts } from "./data/ports.ts";
import { Telemetry } from "./data/telemetry.ts";
import { Leadership } from "./leadership.ts";
import type { BackendNetwork } from "./model/backend-network.ts";
import { usableAddresses } from "./model/host-ports.ts";
import { LocalhostCertificates } from "./model/localhost-ca.ts";
import type { RuleSource } from "./model/table.ts";
import { Publisher } from "./publisher.ts";
import { type GatewaySettings, gatewayOptions, type LiveSettings } from "./settings.ts";

const log = logger("gateway");

export interface GatewayOptions extends Partial<GatewaySettings> {
  /** The transport's responses must include managedFields. */
  transport: ApiTransport;
  /**
   * An IP address of this machine that pods and nodes can reach. It is the endpoint of the
   * controller's Services.
   */
  advertiseAddress: string;
  /** The node on this machine. The gateway avoids the host ports of its pods. */
  nodeName?: string;
  /**
   * Set for the one gateway of a control plane machine, which needs no Lease while it is alone. Any
   * other gateway writes only while it holds the Lease.
   */
  isAddon?: boolean;
  /** Where kube-proxy's userspace mode on this machine records its clients. */
  clientRecordDir?: string;
  /** The ports of `ingressAddress` that are refused to pods, so that it need not avoid them. */
  heldPorts?: readonly number[];
  /** Called after each sync, with the sockets of `ingressAddress`. */
  onHostPorts?(sockets: HostPorts["sockets"]): void;
  /** Signs the certificates of names below localhost that have no Secret. */
  localhostCa?: KeyPair;
  /** Default: the network of this process. */
  backendNetwork?: BackendNetwork;
}

/** Milliseconds in which changes are gathered into one plan. */
const batchDelays = { min: 10, max: 1000 };
/**
 * The delay is this multiple of the last plan's duration. Each plan reads all objects, and each
 * status that the gateway writes is a change.
 */
const DELAY_FACTOR = 9;
/** Milliseconds that in-flight requests get to finish during shutdown. */
const SHUTDOWN_GRACE = 2000;
const MAX_RETRY_DELAY = 30_000;
const API_SERVICE = "default/kubernetes";

export class Gateway implements Component {
  readonly name = "gateway";
  #settings: GatewaySettings;
  readonly #backendNetwork: BackendNetwork | undefined;
  readonly #caches: Caches;
  readonly #dataPath: DataPath;
  readonly #servicePorts: ServicePorts;
  readonly #publisher: Publisher;
  readonly #leadership: Leadership;
  readonly #onHostPorts: GatewayOptions["onHostPorts"];
  readonly #heldPorts: GatewayOptions["heldPorts"];
  readonly #isAddon: boolean;
  /** Two workers, so that routes change at once even while status updates are slow. */
  readonly #queue = new WorkQueue(
    "gateway",
    (key) => (key === "serve" ? this.#serve() : this.#publish()),
    {
      workers: 2,
      limiter: new ExponentialLimiter(100, MAX_RETRY_DELAY),
      log,
    },
  );
  #hostPorts: HostPorts | undefined;
  #plan: Plan | undefined;
  #batchDelay: number = batchDelays.min;
  #notReadyReason: string | undefined = "waiting for the API server";

  constructor({
    transport,
    advertiseAddress,
    nodeName = "",
    isAddon = false,
    clientRecordDir,
    localhostCa,
    backendNetwork,
    onHostPorts,
    heldPorts,
    ...given
  }: GatewayOptions) {
    const settings = withDefaults(gatewayOptions, given);
    this.#settings = settings;
    this.#backendNetwork = backendNetwork;
    const balancer = new Balancer(
      (service) => this.#caches.slicesOf(service),
      preferringFamilyOf(advertiseAddress, systemResolver),
      backendNetwork?.openTcp,
    );
    this.#caches = new Caches(transport, nodeName, {
      onChange: () => this.#queue.addAfter("serve", this.#batchDelay),
      onEndpointsChange: (service) => {
        balancer.refresh(service);
        if (isAddon && service === API_SERVICE)
          this.#leadership.update(this.#caches.slicesOf(service));
      },
    });
    this.#onHostPorts = onHostPorts;
    this.#heldPorts = heldPorts;
    this.#isAddon = isAddon;
    const identity = isAddon ? nodeName : `${nodeName}_${randomUUID()}`;
    this.#leadership = new Leadership(transport, identity, () => this.#queue.add("serve"));
    this.#dataPath = {
      balancer,
      localhostCertificates: localhostCa && new LocalhostCertificates(localhostCa),
      telemetry: new Telemetry(settings.ingressAccessLog),
      monitor: new BackendMonitor((source, report) => void this.#reportBackend(source, report)),
      trustedProxies: settings.ingressTrustedProxies.map(parseNetwork),
      maxHeaderBytes: settings.ingressMaxHeaderBytes,
      clientTimeout: settings.ingressClientTimeout * 1000,
      relayedClient: (source, port) => {
        const recorded =
          clientRecordDir && readClientRecord(clientRecordPath(clientRecordDir, source, port));
        if (recorded) return recorded;
        const ip = ipOf(source);
        // Only nftables on this node leaves a client's address as it is.
        const nodes = this.#caches.nodesAt(ip);
        const own = this.#caches.nodesAt(advertiseAddress);
        const isThisNode = nodes.some(
          (node) => node.metadata.name === nodeName || own.includes(node),
        );
        const isHidden = isThisNode
          ? nodes.some(isInUserspaceMode)
          : nodes.length > 0 && ip !== advertiseAddress;
        return isHidden ? unknownClient[familyOf(ip)] : undefined;
      },
      onUnknownClient: (metadata) => {
        const ingress = this.#caches.ingress(keyOf({ metadata }));
        if (ingress) this.#publisher.reportUnknownClient(ingress);
      },
    };
    this.#servicePorts = new ServicePorts(this.#dataPath, advertiseAddress);
    this.#publisher = new Publisher({
      transport,
      services: this.#caches.services.lister,
      endpointSlices: this.#caches.endpointSlices.lister,
      address: advertiseAddress,
      targetPortOf: (service, port) => this.#servicePorts.targetPortOf(service, port),
    });
  }

  /** The URLs of the host ports, separated by spaces. */
  get address(): string {
    return this.#hostPorts?.urls.join(" ") ?? "";
  }

  async start(): Promise<void> {
    const { ingressAddress, ingressHttpPort: http, ingressHttpsPort: https } = this.#settings;
    this.#hostPorts = new HostPorts(this.#dataPath, await usableAddresses(ingressAddress), {
      http,
      https,
    });
    if (!this.#isAddon) this.#leadership.contest();
    await this.#caches.start();
    await this.#serve().catch(() => this.#queue.add("serve"));
    this.#queue.start();
  }

  /** Applies settings without closing a connection. */
  reconfigure(settings: LiveSettings): void {
    this.#settings = { ...this.#settings, ...settings };
    this.#dataPath.telemetry.accessLog = settings.ingressAccessLog;
    this.#dataPath.trustedProxies = settings.ingressTrustedProxies.map(parseNetwork);
    this.#dataPath.maxHeaderBytes = settings.ingressMaxHeaderBytes;
    this.#dataPath.clientTimeout = settings.ingressClientTimeout * 1000;
    this.#queue.add("serve");
  }

  apiProblem(): string | undefined {
    return this.#caches.informers.troubleWith(services, endpointSlices);
  }

  /** The gateway stays ready while the API server is down, and serves its last routing table. */
  notReady(): string | undefined {
    return this.#notReadyReason;
  }

  /** In Prometheus' text format. */
  metrics(): string {
    return this.#dataPath.telemetry.text();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#queue.stop(), this.#caches.stop(), this.#publisher.stop()]);
    await waitAtMost(this.#leadership.stop(), SHUTDOWN_GRACE);
    await Promise.all([
      this.#servicePorts.close(SHUTDOWN_GRACE),
      this.#hostPorts?.close(SHUTDOWN_GRACE),
    ]);
    this.#dataPath.balancer.close();
  }

  /** Adds the network policy or the wrong targetPort that a failure is due to. */
  async #explain(report: BackendReport): Promise<BackendReport> {
    if (report.cause === undefined) return report;
    const reason = report.address
      ? await this.#findDenial(report.address)
      : this.#findMissingPorts(report.service);
    return reason ? { ...report, cause: `${report.cause}; ${reason}` } : report;
  }

  #findMissingPorts(service: string): string | undefined {
    const ports = this.#caches.services.lister.get(service)?.spec.ports ?? [];
    return explainMissingPorts(ports, this.#caches.slicesOf(service));
  }

  async #findDenial(address: string): Promise<string | undefined> {
    const [, host = "", port] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
    return parseAddress(host) ? this.#backendNetwork?.findDenial(host, Number(port)) : undefined;
  }

  async #reportBackend(source: RuleSource, observed: BackendReport): Promise<void> {
    const report = await this.#explain(observed);
    const { service, address, cause } = report;
    const route = `${source.kind}/${source.namespace}/${source.name}`;
    const fields = { route, service, ...(address && { endpoint: address }) };
    if (cause === undefined) log.info("Reached a backend again", fields);
    else log.warn("Failed to reach a backend", { ...fields, err: cause });
    const reference = this.#caches.referenceTo(source);
    if (reference) this.#publisher.reportBackend(reference, report);
  }

  async #serve(): Promise<void> {
    const caches = this.#caches;
    if (caches.isLoading) return;
    try {
      const { ingressIgnoreRestrictions: ignoreRestrictions, ingressClass: adoptedClasses } =
        this.#settings;
      const startedAt = performance.now();
      const next = buildPlan({
        ...caches.snapshot(this.#publisher.serviceErrors),
        ignoreRestrictions,
        adoptedClasses,
      });
      const delay = DELAY_FACTOR * (performance.now() - startedAt);
      this.#batchDelay = Math.min(Math.max(delay, batchDelays.min), batchDelays.max);
      // Open the host ports before publishing: users take an address in a status to mean that their
      // URL works.
      await this.#hostPorts!.update(next.frontends, caches.pods, this.#heldPorts).finally(() =>
        this.#serveServices(next),
      );
      this.#onHostPorts?.(this.#hostPorts!.sockets);
      this.#notReadyReason = undefined;
    } catch (error) {
      this.#notReadyReason = (error as Error).message;
      throw error;
    }
  }

  async #serveServices(planned: Plan): Promise<void> {
    const { boundPorts } = this.#hostPorts!;
    const next = withLocalhostService(planned, boundPorts);
    await this.#servicePorts.update(
      next.frontends,
      boundPorts,
      ({ service, port }) =>
        this.#caches.endpointSlices.lister
          .get(service)
          ?.ports?.find(({ name }) => name === portName(port))?.port,
    );
    this.#plan = next;
    this.#queue.add("publish");
  }

  async #publish(): Promise<void> {
    // An address in a status means that requests reach the backends.
    await this.#backendNetwork?.settled();
    if (!(await this.#leadership.mayPublish())) return;
    const { serviceErrors } = this.#publisher;
    const before = [...serviceErrors];
    try {
      const retryIn = await this.#publisher.publish(this.#plan!);
      if (retryIn) this.#queue.addAfter("publish", retryIn);
    } finally {
      if (!deepEqual(before, [...serviceErrors])) this.#queue.add("serve");
    }
  }
}
