// Enforces network policies on one node. Without policies, it only watches for them and creates no
// tables.

import { networkInterfaces } from "node:os";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { type Settings, withDefaults } from "../../api/options/settings.ts";
import { ALLOW_UNENFORCED_POLICIES } from "../../api/rules/proxy-mode.ts";
import { InformerFactory } from "../../client/informer.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { cleanup } from "../../network/policy-tables.ts";
import type { Component, ComponentFinding } from "../../platform/component.ts";
import { type Logger, logger } from "../../platform/log.ts";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import { watchServedKinds } from "../model/served-kinds.ts";
import { type FelixConfiguration, type FelixSpec, felixSpecFor } from "../resources/felix.ts";
import { workloadEndpoints } from "../resources/workloads.ts";
import type { CalicoHostEndpoint, CalicoNetworkSet, Interfaces } from "./convert/calico.ts";
import { failsafePortsOf } from "./convert/configuration.ts";
import { Enforcement } from "./enforcement.ts";
import { builtinTiers } from "./graph/graph.ts";
import { Metrics } from "./metrics.ts";
import type { Policy, Tier } from "./model/types.ts";
import { hasGuards, type PodGuards } from "./rules/guards.ts";
import type { Failsafe } from "./rules/hosts.ts";
import { felixOptions } from "./settings.ts";
import { PolicySources } from "./sources.ts";
import { TunnelWatch, VXLAN_PORT } from "./tunnels.ts";

type FelixSettings = Settings<typeof felixOptions>;

export interface FelixOptions extends Partial<FelixSettings> {
  transport: ApiTransport;
  nodeName: string;
  /** The name of both nftables tables, one in the ip family and one in ip6. */
  tableName: string;
  /** This node's pod CIDRs. Addresses in them that belong to no known pod are blocked. */
  podNetworks: readonly string[];
  /** The pods' bridge, or the pattern of their interfaces ("cali*"). */
  bridge?: string;
  /** True if the workloads' interfaces are Calico's, whose names Felix can know. */
  dispatchesByInterface?: boolean;
  /**
   * True if the cluster gives pods no IPv6 addresses. Their IPv6 packets are then dropped, which
   * requires fewer nftables kernel modules.
   */
  ipv4Only?: boolean;
  /** Whether pods start although the kernel cannot apply policies to their IPv6 packets. */
  allowsUnenforcedIPv6?: boolean;
  /**
   * Sets a sysctl, such as "net/bridge/bridge-nf-call-ip6tables". The caller provides this function
   * so that it can restore the value.
   */
  setSysctl?: (key: string, value: string) => void;
  /** A command prefix for nft and conntrack, such as ["ip", "netns", "exec", NAME]. */
  commandPrefix?: readonly string[];
  /** This node's own addresses. */
  ownAddresses?: () => ReadonlySet<string>;
  /** This node's addresses by interface. */
  ownInterfaces?: () => Interfaces;
  /** Settings that take precedence over every FelixConfiguration. */
  overrides?: FelixSpec;
  /** Called when the first policy takes effect. */
  onEnforcing?: () => void;
  clock?: Clock;
  log?: Logger;
}

export const ownAddresses = (): ReadonlySet<string> =>
  new Set(Object.values(networkInterfaces()).flatMap((list) => (list ?? []).map((a) => a.address)));

function ownInterfaces(): Interfaces {
  const found: Record<string, string[]> = {};
  // An address with a label is listed under "eth0:1".
  for (const [label, list = []] of Object.entries(networkInterfaces())) {
    const name = label.split(":")[0]!;
    found[name] = [...(found[name] ?? []), ...list.map(({ address }) => address)];
  }
  return found;
}

function setOrDelete<T>(map: Map<string, T>, key: string, value: T | undefined): void {
  if (value === undefined) map.delete(key);
  else map.set(key, value);
}

export class Felix implements Component {
  readonly name = "felix";
  readonly metrics = new Metrics();
  readonly #options: FelixOptions & FelixSettings;
  readonly #log: Logger;
  readonly #clock: Clock;
  readonly #informers: InformerFactory;
  readonly #policies = new Map<string, Policy>();
  readonly #tiers = new Map<string, Tier>();
  readonly #networkSets = new Map<string, CalicoNetworkSet>();
  readonly #hostEndpoints = new Map<string, CalicoHostEndpoint>();
  readonly #configurations = new Map<string, FelixConfiguration>();
  /** Resolves when all policies are known. */
  readonly #policiesSynced = Promise.withResolvers<void>();
  #sources: PolicySources | undefined;
  #enforcement: Enforcement | undefined;
  /**
   * Watches for the tunnels that failsafe rules must allow. It starts when this node gets its first
   * HostEndpoint.
   */
  #tunnels: TunnelWatch | undefined;
  /** The previous Enforcement's teardown, which must finish before a new Enforcement syncs. */
  #teardown: Promise<void> = Promise.resolve();
  #notReadyReason: string | undefined = "waiting for the policy caches to sync";
  #bridgeError: string | undefined;
  #hasStoredEndpoints = false;
  #started = false;
  #stopped = false;

  constructor(options: FelixOptions) {
    this.#options = { ...options, ...withDefaults(felixOptions, options) };
    this.#log = options.log ?? logger("felix");
    this.#clock = options.clock ?? realClock;
    this.#informers = new InformerFactory(options.transport, {
      clock: this.#clock,
      log: this.#log,
    });
  }

  async start(): Promise<void> {
    const sources = new PolicySources(
      this.#informers,
      {
        setPolicy: (name, policy) => (policy ? this.#set(policy) : this.#delete(name)),
        setTier: (name, tier) => {
          setOrDelete(this.#tiers, name, tier);
          this.#enforcement?.setTier(name, tier);
        },
        setHostEndpoint: (key, endpoint) => {
          setOrDelete(this.#hostEndpoints, key, endpoint);
          if (endpoint?.spec.node === this.#options.nodeName) this.#watchTunnels();
          if (this.#enforcement) this.#enforcement.setHostEndpoint(key, endpoint);
          this.#reconcile();
        },
        setNetworkSet: (key, set) => {
          setOrDelete(this.#networkSets, key, set);
          this.#enforcement?.setNetworkSet(key, set);
        },
        setConfiguration: (name, configuration) => {
          setOrDelete(this.#configurations, name, configuration);
          this.#enforcement?.setFailsafe(this.#failsafe());
          this.#enforcement?.setGuards(this.#guards());
          this.#reconcile();
        },
      },
      this.#log,
    );
    this.#sources = sources;
    const kindsKnown = watchServedKinds(this.#informers, [workloadEndpoints], {
      onServed: () => {
        this.#hasStoredEndpoints = true;
        sources.followsInterfacePrefix = true;
      },
      onRemoved: () => (this.#hasStoredEndpoints = false),
    });
    await Promise.all([sources.start(), kindsKnown]);
    this.#started = true;
    this.#notReadyReason = undefined;
    this.#reconcile();
    const enforced = this.#enforcement?.ready;
    this.#policiesSynced.resolve();
    // An earlier run may have left tables that are no longer needed.
    await (enforced ?? cleanup(this.#options.tableName, this.#options.commandPrefix));
  }

  notReady(): string | undefined {
    return this.#stopped
      ? "stopped"
      : (this.#informers.trouble ??
          this.#notReadyReason ??
          this.#enforcement?.syncError ??
          this.#ipv6Error() ??
          (this.#enforcement && this.#bridgeError));
  }

  #ipv6Error(): string | undefined {
    if (this.#options.allowsUnenforcedIPv6 || this.#policies.size === 0) return undefined;
    return this.#enforcement?.lacksIPv6Tables
      ? `pods could bypass network policies by link-local IPv6 addresses, because the kernel lacks CONFIG_NF_TABLES_IPV6: boot it with ipv6.disable=1, or give 'kubun up' ${ALLOW_UNENFORCED_POLICIES}`
      : undefined;
  }

  apiProblem(): string | undefined {
    return this.#informers.trouble ?? this.#enforcement?.apiProblem;
  }

  /** The stored objects that are not in force as they are written. */
  get findings(): ComponentFinding[] {
    if (!this.#started) return [];
    const findings: ComponentFinding[] = [];
    for (const [name, reason] of this.#sources?.invalidObjects ?? [])
      findings.push({
        code: "EditIgnored",
        detail: `${name} is invalid, and is not enforced as written: ${reason}`,
      });
    for (const [tier, policies] of Map.groupBy(this.#policies.values(), (policy) => policy.tier)) {
      if (this.#tiers.has(tier) || builtinTiers.has(tier)) continue;
      const [first, ...others] = policies.map(({ name }) => name).sort();
      const names = others.length > 0 ? `${first} and ${others.length} more` : first;
      findings.push({ code: "TierMissing", detail: `${names} in the tier ${tier}` });
    }
    return findings;
  }

  /** Whether policies apply to the traffic of hosts, too. */
  get hasHostEndpoints(): boolean {
    return this.#hostEndpoints.size > 0;
  }

  /** The namespaces that have policies. "" stands for rules that may apply to any pod. */
  get policedNamespaces(): string[] {
    const namespaces = new Set(
      this.#policies.keys().map((name) => / (.+)\//.exec(name)?.[1] ?? ""),
    );
    if (this.hasHostEndpoints || this.#guards().dropToHost) namespaces.add("");
    return [...namespaces];
  }

  /** The tables stay in effect until cleanup(). */
  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    await this.#informers.stop();
    await this.#tunnels?.stop();
    await this.#enforcement?.stop();
    await this.#teardown;
  }

  /** Resolves once a new local pod's policies are enforced, so that its containers can start. */
  async admit(pod: coreV1.Pod, addresses: readonly string[]): Promise<void> {
    await this.#policiesSynced.promise;
    await this.#enforcement?.admit(pod, addresses);
    const refusal = this.#ipv6Error();
    if (refusal) throw new Error(refusal);
  }

  #watchTunnels(): void {
    const changed = () => this.#enforcement?.setFailsafe(this.#failsafe());
    this.#tunnels ??= new TunnelWatch(
      this.#options.transport,
      { clock: this.#clock, log: this.#log },
      changed,
    );
  }

  /** Returns the reason why metrics must not be served over plain HTTP, if there is one. */
  metricsDisabledReason(): string | undefined {
    const spec = this.#spec();
    return spec.prometheusMetricsCAFile || spec.prometheusMetricsCertFile
      ? "the FelixConfiguration asks for TLS, which kubun does not support for metrics"
      : undefined;
  }

  #spec(): FelixSpec {
    return {
      ...felixSpecFor(this.#configurations.values(), this.#options.nodeName),
      ...this.#options.overrides,
    };
  }

  /** FelixConfiguration takes precedence over the options. */
  #failsafe(): Failsafe {
    const { failsafeInboundHostPorts, failsafeOutboundHostPorts } = this.#options;
    const spec = this.#spec();
    return {
      inbound: failsafePortsOf(spec.failsafeInboundHostPorts) ?? failsafeInboundHostPorts,
      outbound: failsafePortsOf(spec.failsafeOutboundHostPorts) ?? failsafeOutboundHostPorts,
      tunnels: this.#tunnels?.tunnels(spec),
    };
  }

  #guards(): PodGuards {
    const spec = this.#spec();
    const prefixes = this.#hasStoredEndpoints ? spec.interfacePrefix?.match(/[^,]+/g) : undefined;
    return {
      otherInterfaces: prefixes
        ?.map((prefix) => `${prefix}*`)
        .filter((pattern) => pattern !== this.#options.bridge),
      dropToHost: spec.defaultEndpointToHostAction?.toLowerCase() === "drop",
      dropIpip: spec.allowIPIPPacketsFromWorkloads === false,
      ...(spec.allowVXLANPacketsFromWorkloads === false
        ? { vxlanPort: spec.vxlanPort ?? VXLAN_PORT }
        : {}),
    };
  }

  #set(policy: Policy): void {
    this.#policies.set(policy.name, policy);
    this.#enforcement?.setPolicy(policy.name, policy);
    this.#reconcile();
  }

  #delete(name: string): void {
    if (!this.#policies.delete(name)) return;
    this.#enforcement?.setPolicy(name, undefined);
    this.#reconcile();
  }

  /**
   * Starts or ends enforcement as needed. Host endpoints and stored workload endpoints need it
   * even without policies, because they deny by default.
   */
  #reconcile(): void {
    if (!this.#started || this.#stopped) return;
    const isNeeded =
      this.#hasStoredEndpoints ||
      this.#policies.size + this.#hostEndpoints.size > 0 ||
      hasGuards(this.#guards());
    const running = this.#enforcement;
    if (isNeeded && !running) this.#enforce();
    if (isNeeded || !running) return;
    this.#enforcement = undefined;
    this.#teardown = running.stopAndDeleteTables();
  }

  /**
   * Makes bridged traffic pass netfilter. This includes IPv6, because pods always have link-local
   * addresses.
   */
  #enableBridgeNetfilter(setSysctl: NonNullable<FelixOptions["setSysctl"]>): void {
    this.#bridgeError = undefined;
    for (const program of ["iptables", "ip6tables"])
      try {
        setSysctl(`net/bridge/bridge-nf-call-${program}`, "1");
      } catch (error) {
        this.#bridgeError = `policies are not enforced between this node's pods: ${(error as Error).message}`;
        this.#log.error("Failed to enable bridge netfilter", error);
      }
  }

  #enforce(): Enforcement {
    const { transport, bridge, setSysctl } = this.#options;
    if (bridge && !bridge.endsWith("*") && setSysctl) this.#enableBridgeNetfilter(setSysctl);
    this.#options.onEnforcing?.();
    const enforcement = new Enforcement({
      ...this.#options,
      hasStoredEndpoints: this.#hasStoredEndpoints,
      failsafe: this.#failsafe(),
      policyProblem: () => this.#informers.trouble,
      ownAddresses: this.#options.ownAddresses ?? ownAddresses,
      ownInterfaces: this.#options.ownInterfaces ?? ownInterfaces,
      informers: new InformerFactory(transport, { clock: this.#clock, log: this.#log }),
      clock: this.#clock,
      log: this.#log,
      metrics: this.metrics,
    });
    enforcement.setGuards(this.#guards());
    for (const [name, tier] of this.#tiers) enforcement.setTier(name, tier);
    for (const [key, endpoint] of this.#hostEndpoints) enforcement.setHostEndpoint(key, endpoint);
    for (const [key, set] of this.#networkSets) enforcement.setNetworkSet(key, set);
    for (const [name, policy] of this.#policies) enforcement.setPolicy(name, policy);
    this.#enforcement = enforcement;
    enforcement.start(this.#teardown);
    return enforcement;
  }
}
