// Converts between Node objects and leases: the podCIDRs are the subnets, and annotations hold the
// attributes (pkg/subnet/kube).

import type * as coreV1 from "../../api/gen/core/v1.ts";
import {
  contains,
  type Family,
  formatNetwork,
  type Network,
  parseNetwork,
} from "../../api/rules/ip.ts";
import type { Lease, LeaseAttributes, NetworkConfig } from "../model/types.ts";
import { decodeBackendType, encodeBackendType, parsePublicAddress } from "./attributes.ts";
import { nodeLeaseOptions } from "./settings.ts";

export interface AnnotationNames {
  managed: string;
  backendType: string;
  backendData: string;
  backendV6Data: string;
  publicIP: string;
  publicIPv6: string;
  /** Set by an administrator to choose the node's public IP. */
  nodePublicIP: string;
  nodePublicIPv6: string;
  /** Set by an administrator to override the address that other nodes use. */
  publicIPOverwrite: string;
  publicIPv6Overwrite: string;
}

/**
 * The names of annotations under a prefix, as --kube-annotation-prefix takes it:
 * "example.com", "example.com/" or "example.com/name". Throws a RangeError.
 */
export function annotationNames(
  prefix = nodeLeaseOptions.annotationPrefix.fallback,
): AnnotationNames {
  const slashes = prefix.split("/").length - 1;
  if (slashes > 1) throw new RangeError("subnet/kube: prefix can contain at most single slash");
  const fullPrefix = slashes === 0 ? `${prefix}/` : /[/-]$/.test(prefix) ? prefix : `${prefix}-`;
  if (!/^(?:[a-z0-9_-]+\.)+[a-z0-9_-]+\/(?:[a-z0-9_-]+-)?$/.test(fullPrefix))
    throw new RangeError("subnet/kube: prefix must be in a format: fqdn/[0-9a-z-_]*");
  return {
    managed: `${fullPrefix}kube-subnet-manager`,
    backendType: `${fullPrefix}backend-type`,
    backendData: `${fullPrefix}backend-data`,
    backendV6Data: `${fullPrefix}backend-v6-data`,
    publicIP: `${fullPrefix}public-ip`,
    publicIPv6: `${fullPrefix}public-ipv6`,
    nodePublicIP: `${fullPrefix}node-public-ip`,
    nodePublicIPv6: `${fullPrefix}node-public-ipv6`,
    publicIPOverwrite: `${fullPrefix}public-ip-overwrite`,
    publicIPv6Overwrite: `${fullPrefix}public-ipv6-overwrite`,
  };
}

export type NodeSubnets = Pick<Lease, "ipv4" | "ipv6">;

const nameOf = (node: coreV1.Node) => JSON.stringify(node.metadata.name);

/** The first podCIDR of each enabled family. Throws if a CIDR is invalid. */
function podNetworks(node: coreV1.Node, config: NetworkConfig): NodeSubnets {
  const { podCIDR, podCIDRs } = node.spec ?? {};
  const cidrs = podCIDRs?.length ? podCIDRs : podCIDR ? [podCIDR] : [];
  if (cidrs.length > 2)
    throw new Error(`node ${nameOf(node)} pod cidrs should be IPv4/IPv6 only or dualstack`);
  const networks = cidrs.map(parseNetwork);
  const networkOf = (family: Family) => networks.find((n) => n.family === family);
  return {
    ...subnetIfEnabled("ipv4", config.enableIPv4, networkOf("IPv4")),
    ...subnetIfEnabled("ipv6", config.enableIPv6, networkOf("IPv6")),
  };
}

const subnetIfEnabled = (
  name: "ipv4" | "ipv6",
  isEnabled: boolean,
  network: Network | undefined,
): NodeSubnets => (isEnabled && network ? { [name]: network } : {});

/**
 * Returns the node's subnets, or a message if they are not assigned yet. Throws if they do not fit
 * the configuration.
 */
export function localNodeSubnets(node: coreV1.Node, config: NetworkConfig): NodeSubnets | string {
  if (!node.spec?.podCIDR && !node.spec?.podCIDRs?.length)
    return `node ${nameOf(node)} pod cidr not assigned: run the controller manager with --allocate-node-cidrs and --cluster-cidr`;
  const subnets = podNetworks(node, config);
  for (const [family, range, subnet] of [
    ["IPv4", config.ipv4, subnets.ipv4],
    ["IPv6", config.ipv6, subnets.ipv6],
  ] as const) {
    if (!range) continue;
    if (!subnet)
      throw new Error(
        `node ${nameOf(node)} has no ${family} podCIDR, and the flannel net config sets Enable${family}`,
      );
    if (
      subnet.prefix < range.network.prefix ||
      !contains(range.network, { family, value: subnet.base })
    )
      throw new Error(
        `subnet "${formatNetwork(range.network)}" specified in the flannel net config doesn't contain "${formatNetwork(subnet)}" PodCIDR of the ${nameOf(node)} node`,
      );
  }
  return subnets;
}

/**
 * Returns undefined if flannel has not annotated the node. Throws if its annotations are
 * incomplete.
 */
export function leaseOf(
  node: coreV1.Node,
  names: AnnotationNames,
  config: NetworkConfig,
): Lease | undefined {
  const annotations = node.metadata.annotations ?? {};
  if (annotations[names.managed] !== "true") return undefined;
  const backendType = decodeBackendType(annotations[names.backendType] ?? "");
  if (!backendType)
    throw new Error(
      `its backend is ${JSON.stringify(annotations[names.backendType])}, which is not supported`,
    );
  const subnets = podNetworks(node, config);
  const publicIP = parsePublicAddress(annotations[names.publicIP], "IPv4");
  const publicIPv6 = parsePublicAddress(annotations[names.publicIPv6], "IPv6");
  // The udp backend sends both families to one address. Other backends need an address per family.
  const ipv4 = (publicIP ?? (backendType === "udp" && publicIPv6)) && subnets.ipv4;
  const ipv6 = (publicIPv6 ?? (backendType === "udp" && publicIP)) && subnets.ipv6;
  // One usable IP family is enough, even in a dual-stack network.
  if (!ipv4 && !ipv6) throw new Error("it has no podCIDR, or no public address of that IP family");
  return {
    ...(ipv4 ? { ipv4 } : {}),
    ...(ipv6 ? { ipv6 } : {}),
    attributes: {
      backendType,
      ...(publicIP ? { publicIP } : {}),
      ...(publicIPv6 ? { publicIPv6 } : {}),
      ...(ipv4 ? parseBackendData("backendData", annotations[names.backendData]) : {}),
      ...(ipv6 ? parseBackendData("backendV6Data", annotations[names.backendV6Data]) : {}),
    },
  };
}

/** Throws on invalid JSON. */
function parseBackendData(
  name: "backendData" | "backendV6Data",
  text: string | undefined,
): Partial<LeaseAttributes> {
  if (!text) return {};
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new Error(
      `its ${name === "backendData" ? "backend-data" : "backend-v6-data"} is not JSON: ${JSON.stringify(text)}`,
      {
        cause: error,
      },
    );
  }
  return value === null ? {} : { [name]: value };
}

/** The annotations that are missing from the node or outdated. */
export function missingAnnotations(
  node: coreV1.Node,
  names: AnnotationNames,
  attributes: LeaseAttributes,
): Record<string, string> {
  const current = node.metadata.annotations ?? {};
  const { backendType, backendData, backendV6Data, publicIP, publicIPv6 } = attributes;
  const desired: Record<string, string> = {
    [names.managed]: "true",
    [names.backendType]: encodeBackendType(backendType),
  };
  // Upstream expects the IPv4 annotations for every backend except vxlan, even if they are empty.
  if (backendType !== "vxlan" || backendData != null) {
    desired[names.backendData] = JSON.stringify(backendData ?? null);
    desired[names.publicIP] = current[names.publicIPOverwrite] || (publicIP ?? "0.0.0.0");
  }
  if (publicIPv6 && (backendType !== "vxlan" || backendV6Data != null)) {
    desired[names.backendV6Data] = JSON.stringify(backendV6Data ?? null);
    desired[names.publicIPv6] = current[names.publicIPv6Overwrite] || publicIPv6;
  }
  return Object.fromEntries(
    Object.entries(desired).filter(([name, value]) => current[name] !== value),
  );
}

/**
 * The node's previous backend data, and the public IPs that an administrator set. Invalid values
 * are ignored.
 */
export function storedAttributesOf(
  node: coreV1.Node,
  names: AnnotationNames,
): Partial<LeaseAttributes> {
  const annotations = node.metadata.annotations ?? {};
  const publicIP = parsePublicAddress(annotations[names.nodePublicIP], "IPv4");
  const publicIPv6 = parsePublicAddress(annotations[names.nodePublicIPv6], "IPv6");
  const previousData = (name: "backendData" | "backendV6Data") => {
    try {
      return parseBackendData(name, annotations[names[name]]);
    } catch {
      return {}; // The backend will overwrite it.
    }
  };
  return {
    ...(publicIP ? { publicIP } : {}),
    ...(publicIPv6 ? { publicIPv6 } : {}),
    ...previousData("backendData"),
    ...previousData("backendV6Data"),
  };
}
