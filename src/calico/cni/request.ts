// Reads a pod's network settings from its annotations, its namespace's, and the plugin
// configuration, in that order.
import { type Address, type Family, parseAddress } from "../../api/rules/ip.ts";
import type { CniPlugin } from "../../network/cni.ts";
import { type Limits, parseBandwidthLimits } from "./bandwidth.ts";

const PREFIX = "cni.projectcalico.org/";

const unsupportedAnnotations = ["ipAddrsNoIpam", "floatingIPs", "allowedSourcePrefixes"];

type Annotations = Readonly<Record<string, string>>;

export interface IpamConfig {
  type?: string;
  assign_ipv4?: string;
  assign_ipv6?: string;
  ipv4_pools?: readonly string[];
  ipv6_pools?: readonly string[];
}

export interface PodRequest {
  /**
   * The addresses that the ipAddrs annotation requests. If the list is empty, IPAM chooses the
   * addresses.
   */
  addresses: Address[];
  families: Family[];
  /**
   * The names or CIDRs of the IPPools to allocate from. If a list is empty, IPAM uses the pools
   * whose selectors match.
   */
  pools: Readonly<Record<Family, readonly string[]>>;
  mac?: string;
  limits?: Limits;
}

/** Parses a JSON list of strings, and throws an error that names the annotation. */
function parseListAnnotation(name: string, text: string): string[] {
  try {
    const value: unknown = JSON.parse(text);
    if (Array.isArray(value) && value.every((v) => typeof v === "string")) return value;
  } catch {
    // The error is thrown below.
  }
  throw new Error(
    `annotation ${PREFIX}${name} must be a JSON list of strings, not ${JSON.stringify(text)}`,
  );
}

/** Returns a MAC address with colons. Go also reads it with hyphens, or as 0200.0000.0001. */
function parseMac(text: string): string {
  if (!/^([\da-f]{2}([:-])([\da-f]{2}\2){4}[\da-f]{2}|([\da-f]{4}\.){2}[\da-f]{4})$/i.test(text))
    throw new Error(`annotation ${PREFIX}hwAddr: ${JSON.stringify(text)} is not a MAC address`);
  return text.match(/[\da-f]{2}/gi)!.join(":");
}

/** Throws for an invalid or unsupported annotation. */
export function podRequest(
  pod: Annotations,
  namespace: Annotations,
  config: CniPlugin["ipam"],
): PodRequest {
  const ipam = (config ?? {}) as IpamConfig;
  const unsupported = unsupportedAnnotations.find((name) => pod[PREFIX + name]);
  if (unsupported) throw new Error(`annotation ${PREFIX}${unsupported} is not supported`);
  const listAnnotation = (name: string) => {
    const text = pod[PREFIX + name] || namespace[PREFIX + name];
    return text ? parseListAnnotation(name, text) : undefined;
  };
  const families = listAnnotation("ipFamilies") ?? [
    ...(ipam.assign_ipv4 === "false" ? [] : ["IPv4"]),
    ...(ipam.assign_ipv6 === "true" ? ["IPv6"] : []),
  ];
  const unknown = families.find((family) => family !== "IPv4" && family !== "IPv6");
  if (unknown)
    throw new Error(
      `annotation ${PREFIX}ipFamilies: ${JSON.stringify(unknown)} is neither IPv4 nor IPv6`,
    );
  const texts = pod[`${PREFIX}ipAddrs`]
    ? parseListAnnotation("ipAddrs", pod[`${PREFIX}ipAddrs`]!)
    : [];
  const addresses = texts.map((text) => {
    const address = parseAddress(text);
    if (!address)
      throw new Error(`annotation ${PREFIX}ipAddrs: ${JSON.stringify(text)} is not an IP address`);
    return address;
  });
  if (new Set(addresses.map(({ family }) => family)).size < addresses.length)
    throw new Error(`annotation ${PREFIX}ipAddrs: at most one address per IP family is allowed`);
  if (pod[`${PREFIX}ipAddrs`] && addresses.length === 0)
    throw new Error(`annotation "${PREFIX}ipAddrs" specified but empty`);
  const mac = pod[`${PREFIX}hwAddr`];
  const limits = parseBandwidthLimits(pod);
  return {
    ...(limits.ingress || limits.egress ? { limits } : {}),
    addresses,
    families: (["IPv4", "IPv6"] as const).filter((family) => families.includes(family)),
    pools: {
      IPv4: listAnnotation("ipv4pools") ?? ipam.ipv4_pools ?? [],
      IPv6: listAnnotation("ipv6pools") ?? ipam.ipv6_pools ?? [],
    },
    ...(mac ? { mac: parseMac(mac) } : {}),
  };
}
