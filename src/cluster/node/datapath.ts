// The parts of a node that depend on kube-proxy's mode. Nothing else in a node asks for the mode.

import type { ProxyMode } from "../../api/rules/proxy-mode.ts";
import type { Felix } from "../../calico/felix/mod.ts";
import { FelixOnDemand, type NodeFelixOptions } from "../../components/calico/felix-on-demand.ts";
import { cleanup } from "../../network/policy-tables.ts";
import type { Component } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import {
  type HostPortDriver,
  nftablesHostPorts,
  removeAllHostPorts,
} from "../../runtime/cni/hostport.ts";
import { addIptablesHint } from "../machine/iptables-hint.ts";
import { recordEnforcedPolicies } from "../model/policy-record.ts";
import { isInClusterNamespaces } from "../model/user.ts";
import type { Host } from "./host.ts";
import { type OpenDnsRoute, routeWithNftables, routeWithRelay } from "./host-dns-routes.ts";

/** Felix, or what takes its place. */
export type PolicyAgent = Component &
  Pick<Felix, "admit" | "hasHostEndpoints" | "policedNamespaces">;

export interface Datapath {
  readonly proxyMode: ProxyMode;
  /** Whether the pod network may use nftables, and plugins that need it. */
  readonly hasNftables: boolean;
  readonly hostPorts: HostPortDriver;
  readonly openDnsRoute: OpenDnsRoute;
  createPolicyAgent(options: NodeFelixOptions): PolicyAgent;
  /** Tells other programs which backend of iptables to use. */
  addIptablesHint(hasIPv6: boolean): void;
}

function withNftables(host: Host): Datapath {
  const onEnforcing = (): void => {
    try {
      recordEnforcedPolicies(host);
    } catch (error) {
      logger("felix").error("Failed to record that policies are enforced", error);
    }
  };
  return {
    proxyMode: "nftables",
    hasNftables: true,
    hostPorts: nftablesHostPorts,
    openDnsRoute: routeWithNftables,
    createPolicyAgent: (options) => new FelixOnDemand({ ...options, onEnforcing }),
    addIptablesHint: (hasIPv6) =>
      addIptablesHint(hasIPv6, host.machineNetns === undefined && !isInClusterNamespaces()),
  };
}

async function inUserspace(host: Host): Promise<Datapath> {
  // Pods may have outlived a process in the other mode, whose rules nothing would remove.
  await removeAllHostPorts(host.id);
  const { RelayedHostPorts } = await import("../../runtime/cni/hostport-relay.ts");
  const { UnenforcedPolicies } = await import("../../calico/felix/unenforced.ts");
  return {
    proxyMode: "userspace",
    hasNftables: false,
    hostPorts: new RelayedHostPorts(),
    openDnsRoute: routeWithRelay,
    createPolicyAgent: ({ transport, nodeName, tableName }) =>
      new UnenforcedPolicies(transport, nodeName, () => cleanup(tableName)),
    addIptablesHint: () => undefined,
  };
}

/** @param requested the node's --proxy-mode, which may be newer than the machine's record */
export const datapathOf = async (
  host: Host,
  requested: ProxyMode | undefined,
): Promise<Datapath> =>
  (requested ?? host.proxyMode) === "userspace" ? inUserspace(host) : withNftables(host);
