// Converts Calico's resources (projectcalico.org/v3) to the calculation graph's model.

import type { KubeObject } from "../../../api/object.ts";
import {
  DEFAULT_TIER,
  derivedTypes,
  type PolicyType,
  withImplicitTypes,
} from "../../../api/rules/calico-defaults.ts";
import { CRD_V1 } from "../../../api/rules/calico-groups.ts";
import { and, type Labels, type Selector } from "../../../api/rules/calico-selector.ts";
import { parseSelector } from "../../../api/rules/calico-selector-text.ts";
import { MAX_PORT, network, portMatch, protocolOf } from "../../../api/rules/calico-values.ts";
import { formatAddress, type Network, parseAddress } from "../../../api/rules/ip.ts";
import { Buffer } from "../../../platform/buffer.ts";
import {
  type Action,
  type EntityMatch,
  type IcmpMatch,
  type Member,
  NAMESPACE,
  NAMESPACE_PREFIX,
  type Policy,
  type Rule,
  SERVICE,
  SERVICE_ACCOUNT,
  SERVICE_ACCOUNT_PREFIX,
  servicePort,
  type Tier,
} from "../model/types.ts";

interface CalicoEntity {
  nets?: string[];
  notNets?: string[];
  selector?: string;
  notSelector?: string;
  namespaceSelector?: string;
  serviceAccounts?: { names?: string[]; selector?: string };
  services?: { name?: string; namespace?: string };
  ports?: (number | string)[];
  notPorts?: (number | string)[];
}

interface CalicoRule {
  action: "Allow" | "Deny" | "Log" | "Pass";
  ipVersion?: 4 | 6;
  protocol?: number | string;
  notProtocol?: number | string;
  icmp?: IcmpMatch;
  notICMP?: IcmpMatch;
  source?: CalicoEntity;
  destination?: CalicoEntity;
  /** HTTP matching is not supported, so such rules are dropped. */
  http?: object;
}

/** NetworkPolicy and GlobalNetworkPolicy. */
export interface CalicoPolicy extends KubeObject {
  spec: {
    tier?: string;
    order?: number;
    selector?: string;
    /** Only global policies have this. */
    namespaceSelector?: string;
    serviceAccountSelector?: string;
    doNotTrack?: boolean;
    preDNAT?: boolean;
    applyOnForward?: boolean;
    types?: PolicyType[];
    ingress?: CalicoRule[];
    egress?: CalicoRule[];
  };
}

export interface CalicoHostEndpoint extends KubeObject {
  spec: {
    node: string;
    /** If this is absent, the endpoint covers the interfaces that have one of the expected IPs. */
    interfaceName?: string;
    expectedIPs?: string[];
    profiles?: string[];
    ports?: { name: string; protocol: number | string; port: number }[];
  };
}

/** NetworkSet and GlobalNetworkSet. */
export interface CalicoNetworkSet extends KubeObject {
  spec?: { nets?: string[] };
}

export interface CalicoTier extends KubeObject {
  spec?: { order?: number; defaultAction?: "Deny" | "Pass" };
}

const hasNamespace: Selector = { op: "has", key: NAMESPACE };

/**
 * In a namespace selector, all() matches all namespaced objects, and global() matches all
 * cluster-scoped objects.
 */
const parseNamespaceSelector = (text: string): Selector =>
  parseSelector(text, {
    prefix: NAMESPACE_PREFIX,
    all: hasNamespace,
    global: { op: "not", term: hasNamespace },
  });

const parseAccountSelector = (text: string, all?: Selector): Selector =>
  parseSelector(text, { prefix: SERVICE_ACCOUNT_PREFIX, all });

/**
 * Selects the endpoints of a policy. Beside a selector for namespaces or ServiceAccounts, all()
 * means all that have one, which leaves out host endpoints.
 */
function subjectOf({ metadata: { namespace }, spec = {} }: CalicoPolicy): Selector {
  const { selector = "", namespaceSelector, serviceAccountSelector } = spec;
  const withAccount: Selector | undefined =
    serviceAccountSelector && !namespace ? { op: "has", key: SERVICE_ACCOUNT } : undefined;
  return and(
    namespace ? { op: "in", key: NAMESPACE, values: [namespace] } : undefined,
    namespaceSelector ? parseNamespaceSelector(namespaceSelector) : undefined,
    serviceAccountSelector ? parseAccountSelector(serviceAccountSelector, withAccount) : undefined,
    parseSelector(selector, { all: namespaceSelector ? hasNamespace : withAccount }),
  );
}

/**
 * A namespaced policy's selectors are limited to its namespace, unless the rule has a
 * namespaceSelector.
 */
function entitySelector(e: CalicoEntity, namespace: string | undefined): Selector | undefined {
  const { selector, notSelector, namespaceSelector, serviceAccounts } = e;
  const selectsAccounts = serviceAccounts?.selector || serviceAccounts?.names?.length;
  // In a global policy, notSelector alone also matches addresses that belong to no endpoint.
  if (!selector && !(notSelector && namespace) && !namespaceSelector && !selectsAccounts)
    return undefined;
  const sameNamespace: Selector | undefined = namespace
    ? { op: "in", key: NAMESPACE, values: [namespace] }
    : undefined;
  return and(
    namespaceSelector ? parseNamespaceSelector(namespaceSelector) : sameNamespace,
    serviceAccounts?.selector ? parseAccountSelector(serviceAccounts.selector) : undefined,
    serviceAccounts?.names?.length
      ? { op: "in", key: SERVICE_ACCOUNT, values: [...serviceAccounts.names].sort() }
      : undefined,
    selector ? parseSelector(selector) : undefined,
    // selector and notSelector must match the same object, which matters if a pod and a network set
    // share an address.
    notSelector ? { op: "not", term: parseSelector(notSelector) } : undefined,
  );
}

/**
 * As upstream, `notNets` limits a rule to the IP families that it names. Beside `nets` of only the
 * other family, which upstream refuses, it does not: a stored Deny must not stop denying.
 */
function netsOf(e: CalicoEntity): Pick<EntityMatch, "nets" | "notNets"> {
  const nets = e.nets?.length ? e.nets.map(network) : undefined;
  if (!e.notNets?.length) return nets ? { nets } : {};
  const notNets = e.notNets.map(network);
  const families = [...new Set(notNets.map(({ family }) => family))];
  const limited =
    nets?.filter(({ family }) => families.includes(family)) ??
    families.map((family): Network => ({ family, base: 0n, prefix: 0 }));
  return { nets: nets && limited.length === 0 ? nets : limited, notNets };
}

function entity(
  e: CalicoEntity | undefined,
  namespace: string | undefined,
  isDestination: boolean,
): EntityMatch | undefined {
  if (!e) return undefined;
  const match: EntityMatch = {
    ...netsOf(e),
    ...(e.ports?.length ? { ports: e.ports.map(portMatch) } : {}),
    ...(e.notPorts?.length ? { notPorts: e.notPorts.map(portMatch) } : {}),
  };
  if (e.services?.name) {
    const service = `${e.services.namespace || namespace || "default"}/${e.services.name}`;
    const selector: Selector = { op: "in", key: SERVICE, values: [service] };
    // A destination Service also restricts the ports, but a source Service does not.
    return { ...match, selector, ...(isDestination ? { ports: [servicePort(service)] } : {}) };
  }
  const selector = entitySelector(e, namespace);
  if (selector) return { ...match, selector };
  return e.notSelector ? { ...match, notSelector: parseSelector(e.notSelector) } : match;
}

function ruleOf(r: CalicoRule, namespace: string | undefined, path: string): Rule {
  const source = entity(r.source, namespace, false);
  const destination = entity(r.destination, namespace, true);
  return {
    action: r.action.toLowerCase() as Action,
    ...(r.ipVersion ? { family: r.ipVersion === 4 ? "IPv4" : "IPv6" } : {}),
    ...(r.protocol === undefined ? {} : { protocol: protocolOf(r.protocol) }),
    ...(r.notProtocol === undefined ? {} : { notProtocol: protocolOf(r.notProtocol) }),
    ...(r.icmp ? { icmp: r.icmp } : {}),
    ...(r.notICMP ? { notIcmp: r.notICMP } : {}),
    ...(source ? { source } : {}),
    ...(destination ? { destination } : {}),
    path,
  };
}

export const calicoPolicyName = ({ metadata }: KubeObject): string =>
  metadata.namespace
    ? `NetworkPolicy.projectcalico.org ${metadata.namespace}/${metadata.name}`
    : `GlobalNetworkPolicy ${metadata.name}`;

/** kubun's API server and calicoctl store the types. Another writer of v3 expects their default. */
function typesOf(policy: CalicoPolicy): readonly PolicyType[] {
  const { spec = {} } = policy.apiVersion === CRD_V1 ? withImplicitTypes(policy) : policy;
  return spec.types?.length ? spec.types : derivedTypes(spec);
}

/** Throws a SelectorSyntaxError or RangeError if a selector, CIDR, port or protocol is invalid. */
export function calicoPolicy(policy: CalicoPolicy): Policy {
  // Upstream's CRDs do not require a spec.
  const { spec = {}, metadata } = policy;
  const { namespace } = metadata;
  const types = typesOf(policy);
  const rules = (direction: "ingress" | "egress") =>
    (spec[direction] ?? []).flatMap((r, i) =>
      r.http ? [] : [ruleOf(r, namespace, `spec.${direction}[${i}]`)],
    );
  return {
    name: calicoPolicyName(policy),
    sortKey: `${metadata.name}/${namespace ?? ""}/${namespace ? "NetworkPolicy" : "GlobalNetworkPolicy"}`,
    tier: spec.tier || DEFAULT_TIER,
    ...(spec.order === undefined ? {} : { order: Number(spec.order) }),
    ...(spec.doNotTrack ? { stage: "untracked" } : spec.preDNAT ? { stage: "preDnat" } : {}),
    ...(spec.applyOnForward ? { applyOnForward: true } : {}),
    selector: subjectOf(policy),
    ...(types.includes("Ingress") ? { ingress: rules("ingress") } : {}),
    ...(types.includes("Egress") ? { egress: rules("egress") } : {}),
  };
}

/** The profile that allows traffic to which no policy applies. */
export const DEFAULT_ALLOW_PROFILE = "projectcalico-default-allow";

const isInterfaceName = (name: string): boolean =>
  /^(\*|[^\s/"*\p{Cc}]+)$/u.test(name) && Buffer.byteLength(name) <= 15;

/**
 * Throws a RangeError for values that are unsafe to pass to nftables. Upstream's CRDs validate less
 * than kubun's.
 */
export function checkHostEndpoint({ spec }: CalicoHostEndpoint): void {
  const name = spec?.interfaceName;
  if (!name && !spec?.expectedIPs?.length)
    throw new RangeError("spec.interfaceName or spec.expectedIPs is required");
  if (name && !isInterfaceName(name))
    throw new RangeError(`invalid spec.interfaceName ${JSON.stringify(name)}`);
  for (const { protocol, port } of spec.ports ?? []) {
    protocolOf(protocol);
    if (!Number.isInteger(port) || port < 1 || port > MAX_PORT)
      throw new RangeError(`invalid port ${JSON.stringify(port)}`);
  }
}

/** The addresses of a host's interfaces, by interface name. */
export type Interfaces = Readonly<Record<string, readonly string[]>>;

/** @param localInterfaces this node's interfaces, if the endpoint is local */
export function hostEndpointMember(
  { metadata, spec }: CalicoHostEndpoint,
  localInterfaces: Interfaces = {},
): Member {
  const addresses = (spec.expectedIPs ?? []).flatMap((text) => {
    const address = parseAddress(text);
    return address ? [formatAddress(address)] : [];
  });
  const isExpected = (name: string) =>
    isInterfaceName(name) && localInterfaces[name]!.some((address) => addresses.includes(address));
  return {
    labels: [metadata.labels ?? {}],
    addresses,
    ports: (spec.ports ?? []).map(({ name, protocol, port }) => ({
      name,
      protocol: protocolOf(protocol),
      port,
    })),
    host: {
      interfaces: spec.interfaceName
        ? [spec.interfaceName]
        : Object.keys(localInterfaces).filter(isExpected),
      defaultAllow: spec.profiles?.includes(DEFAULT_ALLOW_PROFILE) ?? false,
    },
  };
}

/** Converts a network set, and skips its invalid CIDRs. */
export const networkSetMember = (
  { metadata, spec }: CalicoNetworkSet,
  inherited: Labels,
): Member => ({
  labels: [...inherited, metadata.labels ?? {}],
  addresses: [],
  nets: (spec?.nets ?? []).flatMap((text) => {
    try {
      return [network(text)];
    } catch (error) {
      if (error instanceof RangeError) return [];
      throw error;
    }
  }),
});

export const tierOf = ({ metadata, spec }: CalicoTier): Tier => ({
  name: metadata.name!,
  ...(spec?.order === undefined ? {} : { order: Number(spec.order) }),
  defaultAction: spec?.defaultAction === "Pass" ? "pass" : "deny",
});
