// Reads flannel's configuration, /coreos.com/network/config in etcd and
// net-conf.json elsewhere, with upstream's defaults, validation and error messages
// (pkg/subnet/config.go).

import { roundIntegers } from "../../api/codec/exact.ts";
import { JsonSyntaxError, parseJsonStrict } from "../../api/codec/strict.ts";
import {
  addressBits,
  contains,
  type Family,
  formatAddress,
  formatNetwork,
  type Network,
  parseAddress,
  parseNetwork,
} from "../../api/rules/ip.ts";
import { WIREGUARD_KEY_PATTERN } from "../../network/wireguard/keys.ts";
import type { BackendConfig, NetworkConfig, SubnetRange } from "./types.ts";

/** An invalid network configuration. */
export class NetworkConfigError extends Error {
  override name = "NetworkConfigError";
}

/** Who allocates subnets: flannel in etcd, or Kubernetes as each node's podCIDR. */
export type SubnetSource = "etcd" | "nodes";

/**
 * Reads a configuration and fills in defaults.
 *
 * @param from Where subnets are allocated. With "nodes", SubnetLen, SubnetMin and SubnetMax are
 *   ignored, as in upstream flannel.
 * @throws NetworkConfigError
 */
export function parseNetworkConfig(text: string, from: SubnetSource): NetworkConfig {
  const fields = new Fields(parseJson(text), "");
  const config: NetworkConfig = {
    enableIPv4: fields.flag("EnableIPv4", true),
    enableIPv6: fields.flag("EnableIPv6", false),
    enableNFTables: fields.flag("EnableNFTables", false),
    backend: parseBackend(fields),
  };
  if (config.enableIPv4) config.ipv4 = subnetRange(fields, ipv4, from);
  if (config.enableIPv6) config.ipv6 = subnetRange(fields, ipv6, from);
  if (!config.ipv4 && !config.ipv6)
    fail("none defined stack: set EnableIPv4 or EnableIPv6 to true");
  return config;
}

function fail(message: string): never {
  throw new NetworkConfigError(message);
}

function parseJson(text: string): unknown {
  if (text.startsWith("\uFEFF"))
    fail("line 1: JSON does not allow a byte order mark: save the file as UTF-8 without one");
  try {
    return roundIntegers(parseJsonStrict(text).value);
  } catch (error) {
    if (!(error instanceof JsonSyntaxError)) throw error;
    const before = text.slice(0, error.offset).split("\n");
    throw new NetworkConfigError(
      `line ${before.length}, column ${before.at(-1)!.length + 1}: ${error.message}${syntaxHint(text, error.offset)}`,
      {
        cause: error,
      },
    );
  }
}

/** A hint for common mistakes in hand-written JSON. */
function syntaxHint(text: string, at: number): string {
  if (text.trim() === "") return ": it is empty";
  if (/^(\/\/|\/\*|#)/.test(text.slice(at))) return ": JSON does not allow comments";
  if (text[at] === "'") return ": JSON strings need double quotes";
  if (/^[}\]]/.test(text.slice(at)) && /,\s*$/.test(text.slice(0, at)))
    return ": remove the comma before it";
  return "";
}

/**
 * Reads fields as Go's decoder does: names are case-insensitive, the last duplicate wins, and null
 * means absent.
 */
class Fields {
  readonly #members = new Map<string, unknown>();
  readonly #path: string;

  constructor(value: unknown, path: string) {
    this.#path = path;
    if (typeof value !== "object" || value === null || Array.isArray(value))
      fail(
        `${path || "the configuration"} must be an object, such as {"${path ? "Type" : "Network"}": …}, not ${JSON.stringify(value)}`,
      );
    for (const [name, member] of Object.entries(value))
      if (member !== null) this.#members.set(name.toLowerCase(), member);
  }

  get(name: string): unknown {
    return this.#members.get(name.toLowerCase());
  }

  #invalid(name: string, expected: string): never {
    fail(
      `${this.#path}${this.#path && "."}${name} must be ${expected}, not ${JSON.stringify(this.get(name))}`,
    );
  }

  flag(name: string, fallback: boolean): boolean {
    const value = this.get(name) ?? fallback;
    return typeof value === "boolean"
      ? value
      : this.#invalid(name, "true or false, without quotes");
  }

  /** A whole number from 0 to `max`. */
  integer(name: string, fallback: number, max: number): number {
    const value = this.get(name) ?? fallback;
    return typeof value === "number" && Number.isInteger(value) && value >= 0 && value <= max
      ? value
      : this.#invalid(name, `a whole number from 0 to ${max}, without quotes`);
  }

  /**
   * @param shape A pattern that the value must match, and its description for the error message.
   */
  text(
    name: string,
    fallback: string,
    shape: { pattern: RegExp; description: string } = { pattern: /^/, description: "a string" },
  ): string {
    const value = this.get(name) ?? fallback;
    return typeof value === "string" && shape.pattern.test(value)
      ? value
      : this.#invalid(name, shape.description);
  }

  network(name: string, family: Family): Network | undefined {
    const value = this.get(name);
    if (value === undefined) return undefined;
    let network: Network | undefined;
    try {
      network = parseNetwork(String(value));
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
    }
    if (network?.family !== family)
      this.#invalid(
        name,
        `an ${family} CIDR, such as ${family === "IPv4" ? '"10.5.0.0/16"' : '"fd00:5::/48"'}`,
      );
    // Upstream treats the zero network as absent.
    return network.base === 0n && network.prefix === 0 ? undefined : network;
  }

  /** Reads an address field. Returns 0n if it is absent. */
  address(name: string, family: Family): bigint {
    const value = this.get(name);
    if (value === undefined) return 0n;
    const address = parseAddress(String(value));
    return address?.family === family ? address.value : this.#invalid(name, `an ${family} address`);
  }
}

interface FamilyRules {
  family: Family;
  /** The prefix of this IP family's configuration fields, as in "IPv6Network". */
  prefix: "" | "IPv6";
  /** The default SubnetLen, if the network holds at least four such subnets. */
  defaultLen: number;
}

const ipv4: FamilyRules = { family: "IPv4", prefix: "", defaultLen: 24 };
const ipv6: FamilyRules = { family: "IPv6", prefix: "IPv6", defaultLen: 64 };

function subnetRange(
  fields: Fields,
  { family, prefix, defaultLen }: FamilyRules,
  from: SubnetSource,
): SubnetRange {
  const name = (field: string) => `${prefix}${field}`;
  const width = addressBits(family);
  const network = fields.network(name("Network"), family);
  if (!network)
    return fail(`please define a correct ${name("Network")} parameter in the flannel config`);
  const lastSubnet = (len: number) =>
    network.base + (1n << BigInt(width - network.prefix)) - (1n << BigInt(width - len));
  if (from === "nodes")
    return {
      network,
      subnetLen: Math.max(network.prefix, defaultLen),
      subnetMin: network.base,
      subnetMax: lastSubnet(Math.max(network.prefix, defaultLen)),
    };

  // A subnet needs addresses for the tunnel and the bridge. The network needs four subnets, because
  // the first is not used.
  const maxLen = width - 2;
  let subnetLen = fields.integer(name("SubnetLen"), 0, width);
  if (subnetLen > maxLen)
    fail(`SubnetLen must be less than /${maxLen + 1}: ${name("SubnetLen")} is ${subnetLen}`);
  if (subnetLen > 0 && subnetLen < network.prefix + 2)
    fail(
      `network must be able to accommodate at least four subnets: ${formatNetwork(network)} has too few of /${subnetLen}, so make ${name("SubnetLen")} ${network.prefix + 2} or more`,
    );
  if (subnetLen === 0) {
    if (network.prefix > maxLen - 2)
      fail(
        `${prefix ? "IPv6Network" : "network"} is too small. Minimum useful network prefix is /${maxLen - 2}: ${name("Network")} is ${formatNetwork(network)}`,
      );
    subnetLen = Math.max(defaultLen, network.prefix + 2);
  }

  const size = 1n << BigInt(width - subnetLen);
  const parseBound = (field: string, fallback: bigint) => {
    const value = fields.address(name(field), family) || fallback;
    const formatted = formatAddress({ family, value });
    if (!contains(network, { family, value }))
      fail(
        `${name(field)} is not in the range of the ${name("Network")}: ${formatted} lies outside ${formatNetwork(network)}`,
      );
    if (value % size !== 0n)
      fail(
        `${name(field)} is not on a SubnetLen boundary: ${formatted} is within a /${subnetLen}, and not its first address`,
      );
    return value;
  };
  // Skip the first subnet, whose device would get the network's own address.
  const subnetMin = parseBound("SubnetMin", network.base + size);
  const subnetMax = parseBound("SubnetMax", lastSubnet(subnetLen));
  if (subnetMin > subnetMax)
    fail(
      `no subnet is left: ${name("SubnetMin")} ${formatAddress({ family, value: subnetMin })} comes after ${name("SubnetMax")} ${formatAddress({ family, value: subnetMax })}`,
    );
  return { network, subnetLen, subnetMin, subnetMax };
}

const MAX_PORT = 65_535;

/** An odd first byte would give multicast addresses. */
const macPrefix = {
  pattern: /^[\da-f][02468ace]-[\da-f]{2}$/i,
  description: 'the first two bytes of a host\'s MAC address, such as "0E-2A"',
};

const modes = {
  pattern: /^(separate|auto|ipv4|ipv6)$/,
  description: '"separate", "auto", "ipv4" or "ipv6"',
};

const backends: Record<BackendConfig["type"], (fields: Fields) => BackendConfig> = {
  udp: (fields) => ({ type: "udp", port: fields.integer("Port", 8285, MAX_PORT) }),
  vxlan: (fields) => ({
    type: "vxlan",
    vni: fields.integer("VNI", 1, 2 ** 24 - 1),
    port: fields.integer("Port", 0, MAX_PORT),
    mtu: fields.integer("MTU", 0, 65_535),
    gbp: fields.flag("GBP", false),
    learning: fields.flag("Learning", false),
    directRouting: fields.flag("DirectRouting", false),
    macPrefix: fields.text("MacPrefix", "0E-2A", macPrefix),
  }),
  wireguard(fields) {
    const psk = fields.get("PSK") ?? "";
    // The PSK is a secret, so the error message must not include it.
    if (typeof psk !== "string" || (psk !== "" && !WIREGUARD_KEY_PATTERN.test(psk)))
      fail("Backend.PSK must be 32 bytes in base64, as 'wg genpsk' prints them");
    return {
      type: "wireguard",
      port: fields.integer("ListenPort", 51820, MAX_PORT),
      portV6: fields.integer("ListenPortV6", 51821, MAX_PORT),
      mtu: fields.integer("MTU", 0, 65_535),
      psk,
      keepalive: fields.integer("PersistentKeepaliveInterval", 0, 65_535),
      mode: fields.text("Mode", "separate", modes) as "separate" | "auto" | "ipv4" | "ipv6",
    };
  },
  "host-gw": () => ({ type: "host-gw" }),
};

export const isBackendType = (type: string): type is BackendConfig["type"] =>
  Object.hasOwn(backends, type);

function parseBackend(config: Fields): BackendConfig {
  const value = config.get("Backend");
  if (value === undefined) return backends.udp(new Fields({}, "Backend"));
  const fields = new Fields(value, "Backend");
  const given = fields.text("Type", "");
  const type = given.toLowerCase();
  const hint = `set Backend.Type to ${Object.keys(backends)
    .join(", ")
    .replace(/, ([^,]*)$/, " or $1")}, on all hosts`;
  if (type === "") fail(`Backend has no Type: ${hint}`);
  return isBackendType(type)
    ? backends[type](fields)
    : fail(`unknown backend type: ${given}: ${hint}`);
}
