// What the calculation graph knows: policies of Kubernetes and of Calico in one
// form, and the endpoints that they are about.
import type { Family, Network } from "../../../api/rules/ip.ts";
import type { Labels, Selector } from "./selector.ts";

export type Direction = "ingress" | "egress";

/** "log" goes on with the next rule, "pass" with the next tier. */
export type Action = "allow" | "deny" | "log" | "pass";

/** A port by number, several, or the name that an endpoint has for one. */
export type PortMatch = { readonly first: number; readonly last: number } | string;

/** One end of a connection. All that is given has to hold. */
export interface EntityMatch {
  /** One of these networks. */
  readonly nets?: readonly Network[];
  /** None of these. */
  readonly notNets?: readonly Network[];
  readonly selector?: Selector;
  readonly notSelector?: Selector;
  readonly ports?: readonly PortMatch[];
  readonly notPorts?: readonly PortMatch[];
}

export interface IcmpMatch {
  readonly type?: number;
  readonly code?: number;
}

export interface Rule {
  readonly action: Action;
  readonly family?: Family;
  /** IP's number of the protocol. */
  readonly protocol?: number;
  readonly notProtocol?: number;
  readonly icmp?: IcmpMatch;
  readonly notIcmp?: IcmpMatch;
  readonly source?: EntityMatch;
  readonly destination?: EntityMatch;
  /** Where it stands in its policy: "spec.ingress[0]". */
  readonly path: string;
}

/**
 * When policies are asked about packets of a host's interface: what ends or begins
 * on the host, what it forwards, and before connections are translated or tracked.
 * Pods have the first alone.
 */
export type Stage = "local" | "forward" | "preDnat" | "untracked";

export interface Policy {
  /** As users know it: "NetworkPolicy default/allow". Tells policies apart. */
  readonly name: string;
  readonly tier: string;
  /** Those without one come last; equal ones go by `sortKey`, or else by name. */
  readonly order?: number;
  /** As upstream breaks ties: "NAME/NAMESPACE/KIND". */
  readonly sortKey?: string;
  /** Of host endpoints alone; without it, it has its say where connections are known. */
  readonly stage?: "preDnat" | "untracked";
  /** Also for what a host forwards. */
  readonly forward?: true;
  /** Which endpoints it is for. */
  readonly selector: Selector;
  /** Absent where the policy says nothing of a direction; without rules it denies all. */
  readonly ingress?: readonly Rule[];
  readonly egress?: readonly Rule[];
}

export interface Tier {
  readonly name: string;
  readonly order?: number;
  /** For endpoints that a policy of the tier is for, where no rule had a say. */
  readonly defaultAction: "deny" | "pass";
}

export interface NamedPort {
  readonly name: string;
  readonly protocol: number;
  readonly port: number;
}

export interface HostInterface {
  /** "*" for all but pods' that no other endpoint names. */
  readonly interfaces: readonly string[];
  /** Whether what no policy is about may pass. */
  readonly open: boolean;
}

/** What selectors can mean: a pod, an interface of a host, or a set of networks. */
export interface Member {
  readonly labels: Labels;
  /** As the kernel writes them. */
  readonly addresses: readonly string[];
  readonly nets?: readonly Network[];
  readonly ports?: readonly NamedPort[];
  readonly host?: HostInterface;
}

export const protocols: Readonly<Record<string, number>> = {
  icmp: 1,
  tcp: 6,
  udp: 17,
  icmpv6: 58,
  sctp: 132,
  udplite: 136,
};

/** Protocols whose packets have ports. */
export const withPorts: readonly number[] = [6, 17, 132, 136];

/** Labels that Calico gives to what it knows, in its words. */
export const NAMESPACE = "projectcalico.org/namespace";
export const SERVICE_ACCOUNT = "projectcalico.org/serviceaccount";
/** Who made it; of all pods it is Kubernetes. */
export const ORCHESTRATOR = "projectcalico.org/orchestrator";
export const KUBERNETES = "k8s";
export const NAMESPACE_PREFIX = "pcns.";
export const SERVICE_ACCOUNT_PREFIX = "pcsa.";
/** Of a Service's endpoints: its namespace and name. */
export const SERVICE = "kubun.dev/service";
/** What the ports of a Service's endpoints are called, which no container's can be. */
export const servicePort = (service: string): string => `service/${service}`;
export const DEFAULT_TIER = "default";
/** Of ClusterNetworkPolicies. */
export const ADMIN_TIER = "kube-admin";
export const BASELINE_TIER = "kube-baseline";
