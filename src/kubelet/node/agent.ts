// Registers the Node, updates its status on changes, and renews its Lease.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { nodeTaints } from "../../api/rules/well-known.ts";
import { isAlreadyExists, isNotFound } from "../../api/status.ts";
import type { EventSink, EventType } from "../../client/events.ts";
import { nodes } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import type { Logger } from "../../platform/log.ts";
import { type Clock, UNREF, wait } from "../../platform/time/clock.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import type { Cri } from "../cri/client.ts";
import { givenIPs, hostIPsOf, PROVIDED_IP_ANNOTATION, uninitializedTaint } from "./addresses.ts";
import { nodeEvents, rebootEvent } from "./events.ts";
import { NodeLease } from "./lease.ts";
import { fileSystemCapacity, type Machine } from "./machine.ts";
import { registrationPatch, statusPatch } from "./patch.ts";
import { RuntimeStatus } from "./runtime-status.ts";
import type { NodeStatusSettings } from "./settings.ts";
import { type NodeInput, nodeObject, nodeStatus } from "./status.ts";

const INITIAL_RETRY_DELAY = 20;
const MAX_RETRY_DELAY = 2000;

const unschedulableTaint: coreV1.Taint = { key: nodeTaints.unschedulable, effect: "NoSchedule" };

export interface NodeAgentOptions {
  transport: ApiTransport;
  cri: Cri;
  events: EventSink;
  log: Logger;
  machine: Machine;
  name: string;
  settings: NodeStatusSettings & { nodeIP?: string | undefined };
  /** The node's IP addresses. The pod workers share this array, for the pods' statuses. */
  ips: string[];
  /** Detects the node's primary IP before each status update. Set only without --node-ip. */
  findIP?: ((before: string) => string) | undefined;
  labels: Record<string, string>;
  taints: readonly coreV1.Taint[];
  providerID?: string;
  unschedulable?: boolean;
  podCIDR?: string;
  isPodCidrFree?: (() => Promise<boolean>) | undefined;
  register: boolean;
  /** There is no API server, so the Node and its status exist only here. */
  isStandalone?: boolean;
  onRegistered?(): void;
  maxPods: number;
  rootDir: string;
  port(): number;
  declaredFeatures?: readonly string[];
  allocatable: Record<string, string>;
  hasDecimalStorage?: boolean;
  /** Resources of device plugins. */
  devices(): { capacity: Record<string, string>; allocatable: Record<string, string> };
  /** The active pressure conditions. */
  pressureConditions(): readonly coreV1.NodeConditionType[];
  /** Volumes that must not be detached. */
  volumesInUse(): Promise<readonly string[]>;
  /** Why the runtime's pods cannot be listed. */
  plegError?(): string | undefined;
  /** Further reasons why the node is not ready. */
  notReadyReasons(): string[];
  clock: Clock;
}

export class NodeAgent {
  readonly #o: NodeAgentOptions;
  readonly #stop = new AbortController();
  #node: coreV1.Node | undefined;
  #lastReport = Number.NEGATIVE_INFINITY;
  #ready = false;
  /** The Node after the last status update, whose changes have their events. */
  #lastUpdated: coreV1.Node | undefined;
  #volumesInUse: readonly string[] = [];
  #updating: Promise<void> | undefined;
  #updatePending = false;
  readonly #runtime: RuntimeStatus;
  readonly #nodeFailures: FailureLog;
  readonly #lease: NodeLease;

  constructor(options: NodeAgentOptions) {
    this.#o = options;
    const { log, clock, name, transport } = this.#o;
    const common = { log, clock, fields: { node: name, server: transport.host } };
    this.#nodeFailures = new FailureLog({ ...common, recovery: "Updated the node" });
    this.#runtime = new RuntimeStatus(options.cri, log, clock);
    this.#lease = new NodeLease({
      transport,
      name,
      clock,
      seconds: options.settings.nodeLeaseDurationSeconds,
      nodeUid: () => this.#node?.metadata.uid,
      failures: new FailureLog({ ...common, recovery: "Renewed the node's lease" }),
      signal: this.#stop.signal,
    });
  }

  /**
   * The reasons why the node is not ready. Empty once it is ready and the API server knows that.
   */
  get notReadyReasons(): string[] {
    return this.#ready ? [] : this.#currentProblems();
  }

  #currentProblems(): string[] {
    // A runtime that is down fails every call, which needs no second report.
    const plegError = this.#runtime.isDown ? undefined : this.#o.plegError?.();
    return [
      ...this.#runtime.problems,
      ...(plegError ? [`PLEG is not healthy: ${plegError}`] : []),
      ...this.#o.notReadyReasons(),
    ];
  }

  get leaseProblem(): string | undefined {
    return this.#lease.problem;
  }

  /** What is wrong with the runtime. The pod network is often installed only once this is nothing. */
  get healthProblem(): string | undefined {
    return this.#runtime.healthProblem;
  }

  /** The names and addresses for a serving certificate. None until a cloud provider has set an IP. */
  get hosts(): string[] {
    const addresses = this.#addresses();
    if (hostIPsOf(addresses).length === 0) return [];
    return [...new Set(addresses.map(({ address }) => address))];
  }

  get node(): coreV1.Node | undefined {
    return this.#node;
  }

  /** The Node as last seen or, before registration, as it will be created. */
  get cachedNode(): coreV1.Node {
    return this.#node ?? nodeObject(this.#input());
  }

  /** Fetches the Node, or returns the last one seen if the API server does not respond. */
  async fetchNode(): Promise<coreV1.Node> {
    try {
      return await this.#get();
    } catch (error) {
      this.#o.log.warn("Failed to get node from API server; using the cached copy", {
        node: this.#o.name,
        err: error,
      });
      return this.cachedNode;
    }
  }

  /** Resolves once the Node is registered. Updates continue in the background. */
  async start(): Promise<void> {
    await this.#runtime.check();
    if (this.#o.isStandalone) await this.#updatePodCidr();
    else {
      await this.#register();
      void this.#lease.run();
    }
    this.#event("Normal", "Starting", "Starting kubelet.");
    void this.#untilReady();
    void this.#updatePeriodically();
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await waitAtMost(this.#updating, 200, this.#o.clock);
  }

  async #updatePeriodically(): Promise<void> {
    const ms = this.#o.settings.nodeStatusUpdateFrequency;
    const { signal } = this.#stop;
    while (!signal.aborted) {
      // Jitter spreads out nodes that started together.
      await wait(this.#o.clock, ms * (1 + 0.04 * Math.random()), signal);
      if (!signal.aborted) await this.update();
    }
  }

  /**
   * Updates the status until the node is ready. The runtime's network may become ready a little
   * later than the runtime.
   */
  async #untilReady(): Promise<void> {
    let delay = INITIAL_RETRY_DELAY;
    while (!this.#stop.signal.aborted) {
      await this.update();
      if (this.#ready) return;
      await wait(this.#o.clock, delay, this.#stop.signal, UNREF);
      delay = Math.min(MAX_RETRY_DELAY, delay * 1.5);
    }
  }

  async #listVolumes(): Promise<void> {
    this.#volumesInUse = await this.#o.volumesInUse();
  }

  get #hasCloudProvider(): boolean {
    return this.#o.settings.cloudProvider === "external";
  }

  /** A cloud controller manager owns the addresses. Those of --node-ip only bridge its start. */
  #addresses(): coreV1.NodeAddress[] {
    const { name, ips, settings } = this.#o;
    const current = this.#node?.status?.addresses ?? [];
    if (this.#hasCloudProvider && current.length > 0) return current;
    const own = this.#hasCloudProvider && settings.nodeIP === undefined ? [] : ips;
    return [
      ...own.map((address) => ({ type: "InternalIP" as const, address })),
      { type: "Hostname", address: name },
    ];
  }

  /** The value of PROVIDED_IP_ANNOTATION, if the Node needs one. */
  get #providedIP(): string | undefined {
    return (this.#hasCloudProvider && givenIPs(this.#o.settings.nodeIP).join()) || undefined;
  }

  /** Updates the array that the pod workers share. */
  #updateHostIPs(): void {
    const { ips, findIP } = this.#o;
    const fromCloud = this.#hasCloudProvider ? hostIPsOf(this.#node?.status?.addresses ?? []) : [];
    if (fromCloud.length > 0) ips.splice(0, ips.length, ...fromCloud);
    else if (findIP) ips[0] = findIP(ips[0]!);
  }

  #input(): NodeInput {
    const { machine, name, labels, taints, podCIDR, maxPods } = this.#o;
    const providedIP = this.#providedIP;
    const implied = [
      ...(this.#o.unschedulable ? [unschedulableTaint] : []),
      ...(this.#hasCloudProvider ? [uninitializedTaint] : []),
    ].filter(({ key }) => !taints.some((given) => given.key === key));
    return {
      name,
      addresses: this.#addresses(),
      ...(providedIP && { annotations: { [PROVIDED_IP_ANNOTATION]: providedIP } }),
      machine,
      labels,
      taints: [...taints, ...implied],
      providerID: this.#o.providerID,
      unschedulable: this.#o.unschedulable,
      podCIDR,
      maxPods,
      allocatable: { ...this.#o.allocatable, ...this.#o.devices().allocatable },
      devices: this.#o.devices().capacity,
      port: this.#o.port(),
      storage: fileSystemCapacity(this.#o.rootDir).total,
      hasDecimalStorage: this.#o.hasDecimalStorage,
      runtimeVersion: this.#runtime.version,
      declaredFeatures: this.#o.declaredFeatures,
      runtimeHandlers: this.#runtime.handlers,
      features: this.#runtime.features,
      images: this.#runtime.images,
      volumesInUse: this.#volumesInUse,
      notReadyReasons: this.#currentProblems(),
      pressureConditions: this.#o.pressureConditions(),
      now: this.#o.clock.now(),
    };
  }

  async #register(): Promise<void> {
    let delay = INITIAL_RETRY_DELAY;
    while (!this.#stop.signal.aborted) {
      try {
        this.#node = this.#o.register ? await this.#createOrUpdate() : await this.#get();
        this.#updateHostIPs();
        this.#o.onRegistered?.();
        await this.#updatePodCidr();
        const ready = this.#node.status?.conditions?.find((c) => c.type === "Ready");
        this.#lastReport =
          this.#o.register && ready?.status === "True"
            ? this.#o.clock.elapsed()
            : Number.NEGATIVE_INFINITY;
        this.#nodeFailures.succeeded();
        return;
      } catch (error) {
        this.#nodeFailures.failed("Unable to register node with API server", error);
        await wait(this.#o.clock, delay, this.#stop.signal, UNREF);
        delay = Math.min(MAX_RETRY_DELAY, delay * 1.5);
      }
    }
  }

  async #get(): Promise<coreV1.Node> {
    if (this.#o.isStandalone) return nodeObject(this.#input());
    return await this.#o.transport.get<coreV1.Node>({ ...nodes, name: this.#o.name });
  }

  async #createOrUpdate(): Promise<coreV1.Node> {
    let existing: coreV1.Node;
    try {
      // Get before create. A create calls admission webhooks even if the Node exists, and a
      // webhook's pod may be waiting for this kubelet.
      existing = await this.#get();
    } catch (error) {
      if (!isNotFound(error)) throw error;
      const podCIDR = (await this.#o.isPodCidrFree?.()) === false ? undefined : this.#o.podCIDR;
      return this.#o.transport
        .create<coreV1.Node>(nodes, nodeObject({ ...this.#input(), podCIDR }))
        .catch((cause: unknown) => {
          if (!isAlreadyExists(cause)) throw cause;
          return this.#createOrUpdate();
        });
    }
    const patch = registrationPatch(existing, nodeObject(this.#input()));
    if (!patch) return existing;
    return this.#o.transport.patch<coreV1.Node>(
      { ...nodes, name: this.#o.name },
      "strategic",
      patch,
    );
  }

  /** Reports the volumes in use. Throws if the Node's status does not list `added` afterwards. */
  async reportVolumesInUse(added?: string): Promise<void> {
    // An update that is under way may have listed the volumes too early.
    await this.#updating;
    await this.update();
    if (added && !this.#node?.status?.volumesInUse?.includes(added))
      throw new Error("the volume has not been added to volumesInUse in the node's status yet");
  }

  /** Collects the node's status, and reports it if it changed. */
  update(): Promise<void> {
    if (this.#updating) {
      this.#updatePending = true;
      return this.#updating;
    }
    this.#updating = this.#update().finally(() => {
      this.#updating = undefined;
      if (!this.#updatePending) return;
      this.#updatePending = false;
      void this.update();
    });
    return this.#updating;
  }

  async #update(): Promise<void> {
    try {
      // Fetch the Node each time, because the node lifecycle controller sets conditions to Unknown
      // after missed heartbeats.
      const node = this.#get();
      await Promise.allSettled([
        node,
        this.#runtime.check(),
        this.#runtime.listImages(this.#o.settings.nodeStatusMaxImages),
        this.#listVolumes(),
      ]);
      this.#node = await node;
      this.#updateHostIPs();
      const stored = this.#node;
      const input = this.#input();
      const status = nodeStatus(input, stored.status);
      const reboot = rebootEvent(stored, input.machine.info.bootID);
      const sinceReport = this.#o.clock.elapsed() - this.#lastReport;
      const isDue = sinceReport >= this.#o.settings.nodeStatusReportFrequency;
      const patch = statusPatch(stored, status, input, isDue);
      if (patch && !this.#o.isStandalone) {
        const target = { ...nodes, name: this.#o.name, subresource: "status" };
        this.#node = await this.#o.transport.patch<coreV1.Node>(target, "strategic", patch);
        this.#lastReport = this.#o.clock.elapsed();
      }
      const updated = { ...this.#node, status };
      // The stored conditions count, because the controller sets them to Unknown during an outage.
      const before = this.#lastUpdated && { ...this.#lastUpdated, status: stored.status };
      for (const event of nodeEvents(before, updated)) this.#event(...event);
      if (reboot) this.#event(...reboot);
      this.#lastUpdated = updated;
      await this.#updatePodCidr();
      this.#ready = input.notReadyReasons.length === 0;
      this.#nodeFailures.succeeded();
    } catch (error) {
      if (isNotFound(error) && this.#o.register) return this.#register();
      if (this.#stop.signal.aborted) return;
      this.#nodeFailures.failed("Unable to update node status", error);
      this.#lastReport = Number.NEGATIVE_INFINITY;
    }
  }

  /** Sends the node's pod CIDRs to the runtime. */
  async #updatePodCidr(): Promise<void> {
    const cidr =
      (this.#node?.spec.podCIDRs ?? []).join(",") ||
      this.#node?.spec.podCIDR ||
      this.#o.podCIDR ||
      "";
    if (cidr !== "") await this.#runtime.setPodCidr(cidr);
  }

  /** Records a Normal event for the node. */
  recordEvent(reason: string, message: string): void {
    this.#event("Normal", reason, message);
  }

  /** Records a Warning event for the node. */
  warn(reason: string, message: string): void {
    this.#event("Warning", reason, message);
  }

  #event(type: EventType, reason: string, message: string): void {
    this.#o.events.event(
      {
        kind: "Node",
        name: this.#o.name,
        uid: this.#node?.metadata.uid ?? this.#o.name,
        apiVersion: "v1",
      },
      type,
      reason,
      message,
    );
  }
}
