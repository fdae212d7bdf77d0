// Computes a node's automatic HostEndpoints, with the same names, labels and addresses as
// upstream's calico-kube-controllers.

import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { matches } from "../../api/rules/calico-selector.ts";
import { parseSelector } from "../../api/rules/calico-selector-text.ts";
import {
  type Address,
  contains,
  formatAddress,
  parseAddress,
  parseNetwork,
} from "../../api/rules/ip.ts";
import { compileRE2 } from "../../platform/re2.ts";
import { type CalicoHostEndpoint, DEFAULT_ALLOW_PROFILE } from "../felix/convert/calico.ts";
import type { AutoHostEndpoints, HostEndpointTemplate } from "../resources/kube-controllers.ts";
import { digestOf } from "./digest.ts";

const CREATED_BY = "projectcalico.org/created-by";
const CREATOR = "calico-kube-controllers";
const SUFFIX = "auto-hep";
const MAX_NAME = 253;

/** The annotations in which calico-node publishes a node's addresses, in upstream's order. */
const addressAnnotations = [
  ...[
    "IPv4Address",
    "IPv6Address",
    "IPv4IPIPTunnelAddr",
    "IPv4VXLANTunnelAddr",
    "IPv6VXLANTunnelAddr",
  ],
  ...["IPv4WireguardInterfaceAddr", "IPv6WireguardInterfaceAddr"],
].map((name) => `projectcalico.org/${name}`);

interface Interface {
  name: string;
  addresses: Address[];
}

export const isAutomatic = ({ metadata }: CalicoHostEndpoint): boolean =>
  metadata.labels?.[CREATED_BY] === CREATOR;

function nameOf(...parts: readonly (string | undefined)[]): string {
  const name = [...parts.filter(Boolean), SUFFIX].join("-");
  return name.length <= MAX_NAME ? name : `${digestOf(name).toLowerCase()}-${SUFFIX}`;
}

const addressesIn = (texts: readonly unknown[]): Address[] =>
  texts.flatMap((text) => (typeof text === "string" && parseAddress(text.split("/")[0]!)) || []);

/**
 * Parses the Node's Interfaces annotation. The node itself writes the value, so a malformed value
 * is treated as an empty list.
 */
function interfacesOf({ metadata }: coreV1.Node): Interface[] {
  try {
    const listed = JSON.parse(
      metadata.annotations?.["projectcalico.org/Interfaces"] ?? "[]",
    ) as Record<string, unknown[]>[];
    return listed.flatMap(({ name, addresses }) =>
      typeof name === "string" ? [{ name, addresses: addressesIn(addresses ?? []) }] : [],
    );
  } catch {
    return [];
  }
}

const addressesOf = (node: coreV1.Node): Address[] => [
  ...addressesIn(addressAnnotations.map((name) => node.metadata.annotations?.[name])),
  ...addressesIn(
    (node.status?.addresses ?? [])
      .filter(({ type }) => type === "InternalIP")
      .map(({ address }) => address),
  ),
  ...interfacesOf(node).flatMap(({ addresses }) => addresses),
];

function endpointOf(
  node: coreV1.Node,
  name: string,
  addresses: readonly Address[],
  interfaceName?: string,
  labels = {},
): CalicoHostEndpoint {
  const expectedIPs = [...new Set(addresses.map(formatAddress))];
  return {
    apiVersion: "projectcalico.org/v3",
    kind: "HostEndpoint",
    metadata: { name, labels: { ...node.metadata.labels, ...labels, [CREATED_BY]: CREATOR } },
    spec: {
      node: node.metadata.name!,
      ...(interfaceName ? { interfaceName } : {}),
      ...(expectedIPs.length > 0 ? { expectedIPs } : {}),
      profiles: [DEFAULT_ALLOW_PROFILE],
    },
  };
}

/** Throws an Error for an invalid template. */
function fromTemplate(node: coreV1.Node, template: HostEndpointTemplate): CalicoHostEndpoint[] {
  const {
    generateName,
    interfaceCIDRs = [],
    interfacePattern,
    labels,
    nodeSelector = "",
  } = template;
  const networks = interfaceCIDRs.map(parseNetwork);
  const pattern = interfacePattern ? compileRE2(interfacePattern) : undefined;
  if (pattern && !generateName) throw new Error("interfacePattern needs a generateName");
  if (!matches(parseSelector(nodeSelector), [node.metadata.labels ?? {}])) return [];
  const matchingAddresses = addressesOf(node).filter((address) =>
    networks.some((network) => contains(network, address)),
  );
  const prefix = [node.metadata.name, generateName];
  if (!pattern)
    return matchingAddresses.length > 0
      ? [endpointOf(node, nameOf(...prefix), matchingAddresses, undefined, labels)]
      : [];
  return interfacesOf(node)
    .filter(({ name }) => pattern.matcher(name).find())
    .map(({ name, addresses }) =>
      endpointOf(node, nameOf(...prefix, name), [...matchingAddresses, ...addresses], name, labels),
    );
}

export interface HostEndpointPlan {
  create: CalicoHostEndpoint[];
  update: CalicoHostEndpoint[];
  remove: CalicoHostEndpoint[];
  /** One message for each invalid template. */
  problems: string[];
}

/**
 * @param node undefined if the Node has been deleted
 * @param existing the node's automatic host endpoints
 */
export function planHostEndpoints(
  node: coreV1.Node | undefined,
  { autoCreate, createDefaultHostEndpoint, templates = [] }: AutoHostEndpoints,
  existing: readonly CalicoHostEndpoint[],
): HostEndpointPlan {
  const plan: HostEndpointPlan = { create: [], update: [], remove: [], problems: [] };
  if (!node || autoCreate !== "Enabled") return { ...plan, remove: [...existing] };
  const all =
    createDefaultHostEndpoint === "Disabled"
      ? []
      : [endpointOf(node, nameOf(node.metadata.name), addressesOf(node), "*")];
  for (const [i, template] of templates.entries()) {
    try {
      all.push(...fromTemplate(node, template));
    } catch (error) {
      plan.problems.push(
        `spec.controllers.node.hostEndpoint.templates[${i}]: ${(error as Error).message}`,
      );
    }
  }
  const wanted = new Map(all.map((endpoint) => [endpoint.metadata.name, endpoint]));
  const managedFieldsOf = ({ metadata, spec }: CalicoHostEndpoint) => [
    metadata.labels,
    spec.interfaceName,
    spec.expectedIPs,
  ];
  for (const [name, endpoint] of wanted) {
    const found = existing.find(({ metadata }) => metadata.name === name);
    if (!found) plan.create.push(endpoint);
    else if (!deepEqual(managedFieldsOf(found), managedFieldsOf(endpoint)))
      plan.update.push({ ...endpoint, metadata: { ...found.metadata, ...endpoint.metadata } });
  }
  // Delete nothing while a template is invalid. Otherwise a typo would remove policy enforcement
  // from the template's interfaces.
  if (plan.problems.length === 0)
    plan.remove = existing.filter(({ metadata }) => !wanted.has(metadata.name));
  return plan;
}
