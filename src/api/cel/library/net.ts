// CEL's libraries for IP addresses, CIDRs and URLs: ip("10.0.0.1"), cidr("10.0.0.0/8"),
// url("https://…").
import {
  type Address,
  addressBits,
  contains,
  formatAddress,
  networkOf,
  parseAddress,
} from "../../rules/ip.ts";
import {
  escapedPath,
  isRequestUri,
  parseRequestUri,
  parseUrl,
  queryValues,
  type UrlParts,
} from "../../rules/url.ts";
import {
  add,
  cost,
  exactRange,
  type Functions,
  globalOverload,
  memberOverload,
  type Range,
  STRING_COST_FACTOR,
  scale,
  stringScanCost,
  unitCost,
} from "../model/functions.ts";
import { boolType, intType, list, map, opaque, stringType } from "../model/types.ts";
import { CelError, List, MutableMap, Opaque } from "../model/values.ts";

export const ipType = opaque("net.IP");
export const cidrType = opaque("net.CIDR");
const urlType = opaque("kubernetes.URL");

class Ip extends Opaque {
  readonly type = ipType;
  readonly address: Address;
  constructor(address: Address) {
    super();
    this.address = address;
  }
  equals(other: Opaque): boolean {
    return (
      other instanceof Ip &&
      other.address.family === this.address.family &&
      other.address.value === this.address.value
    );
  }
  override toString(): string {
    return formatAddress(this.address);
  }
}

class Cidr extends Opaque {
  readonly type = cidrType;
  /** The address as written, including any host bits. */
  readonly address: Address;
  readonly prefix: number;
  constructor(address: Address, prefix: number) {
    super();
    this.address = address;
    this.prefix = prefix;
  }
  equals(other: Opaque): boolean {
    return other instanceof Cidr && other.toString() === this.toString();
  }
  override toString(): string {
    return `${formatAddress(this.address)}/${this.prefix}`;
  }
}

const isMapped = ({ family, value }: Address) => family === "IPv6" && value >> 32n === 0xffffn;

function toIp(text: string): Ip {
  const address = parseAddress(text);
  if (!address)
    throw new CelError(
      `IP Address ${JSON.stringify(text)} parse error during conversion from string: ParseAddr(${JSON.stringify(text)}): unable to parse IP`,
    );
  if (isMapped(address))
    throw new CelError(`IPv4-mapped IPv6 address ${JSON.stringify(text)} is not allowed`);
  return new Ip(address);
}

function toCidr(text: string): Cidr {
  const [, ip = "", bits = ""] = /^([^/]+)\/(0|[1-9]\d{0,2})$/.exec(text) ?? [];
  const address = parseAddress(ip);
  const why = "network address parse error during conversion from string";
  if (!address || bits === "" || Number(bits) > addressBits(address.family))
    throw new CelError(
      `${why}: ${why}: netip.ParsePrefix(${JSON.stringify(text)}): ${text.includes("/") ? "no valid prefix" : "no '/'"}`,
    );
  if (isMapped(address))
    throw new CelError(`${why}: IPv4-mapped IPv6 address ${JSON.stringify(text)} is not allowed`);
  return new Cidr(address, Number(bits));
}

/** Whether a conversion succeeds. */
const succeeds =
  (convert: (text: string) => unknown) =>
  (text: string): boolean => {
    try {
      convert(text);
      return true;
    } catch (e) {
      if (e instanceof CelError) return false;
      throw e;
    }
  };

const within = (outer: Cidr, address: Address) =>
  contains(networkOf(outer.address, outer.prefix), address);
const containsIp = (outer: Cidr, ip: Ip) => within(outer, ip.address);
const containsCidr = (outer: Cidr, inner: Cidr) =>
  outer.address.family === inner.address.family &&
  outer.prefix <= inner.prefix &&
  within(outer, inner.address);

const inRange = (ipv4Cidr: string, ipv6Cidr: string) => {
  const networks = [ipv4Cidr, ipv6Cidr].map((text) => toCidr(text));
  return ({ address }: Ip) =>
    networks.some((n) => n.address.family === address.family && within(n, address));
};
const isUnspecified = ({ address }: Ip) => address.value === 0n;
const isLoopback = inRange("127.0.0.0/8", "::1/128");
const isLocalMulticast = inRange("224.0.0.0/24", "ff02::/16");
const isLocalUnicast = inRange("169.254.0.0/16", "fe80::/10");
const isMulticast = inRange("224.0.0.0/4", "ff00::/8");
const isGlobal = (ip: Ip) =>
  !isUnspecified(ip) &&
  !isLoopback(ip) &&
  !isMulticast(ip) &&
  !isLocalUnicast(ip) &&
  !(ip.address.family === "IPv4" && ip.address.value === 0xffffffffn);

/** The size range of an IP address in bytes. */
const addressLength: Range = { min: 4, max: 16 };
const addressComparisonCost = scale(add(addressLength, addressLength), STRING_COST_FACTOR);
const containsCost = (extraCost: Range, text: boolean) =>
  cost(
    (s) => ({
      cost: add(
        add(addressComparisonCost, extraCost),
        text ? scale(s.sizeOf(1), STRING_COST_FACTOR) : exactRange(0),
      ),
    }),
    ([, other]) =>
      Math.ceil(2 * STRING_COST_FACTOR) +
      extraCost.min +
      (text ? Math.ceil((other as string).length * STRING_COST_FACTOR) : 0),
  );
const maskingCost = add(scale(addressLength, STRING_COST_FACTOR), exactRange(1));

class Url extends Opaque {
  readonly type = urlType;
  readonly text: string;
  readonly parts: UrlParts;
  constructor(text: string) {
    super();
    // The URL must be a valid request URI, but parseRequestUri() does not split off the fragment.
    const parts = isRequestUri(text) ? parseUrl(text) : parseRequestUri(text);
    if (parts instanceof Error)
      throw new CelError(`URL parse error during conversion from string: ${parts.message}`);
    this.text = text;
    this.parts = parts;
  }
  equals(other: Opaque): boolean {
    return other instanceof Url && other.text === this.text;
  }
  get port(): string {
    return /:(\d*)$/.exec(this.parts.host)?.[1] ?? "";
  }
  get hostname(): string {
    return this.parts.host.replace(/:\d*$/, "").replace(/^\[(.*)\]$/, "$1");
  }
}

const toUrl = (text: string) => new Url(text);

function queryOf({ parts }: Url): MutableMap {
  const entries = new MutableMap();
  for (const [key, all] of queryValues(parts)) entries.add(key, new List(all));
  return entries;
}

export const net: Functions = {
  ip: [
    globalOverload("string_to_ip", [stringType], ipType, toIp, stringScanCost()),
    memberOverload("cidr_ip", [cidrType], ipType, ({ address }: Cidr) => new Ip(address)),
  ],
  isIP: [globalOverload("is_ip", [stringType], boolType, succeeds(toIp), stringScanCost())],
  "ip.isCanonical": [
    globalOverload(
      "ip_is_canonical",
      [stringType],
      boolType,
      (text: string) => toIp(text).toString() === text,
      stringScanCost(0, 2),
    ),
  ],
  family: [
    memberOverload("ip_family", [ipType], intType, ({ address }: Ip) =>
      address.family === "IPv4" ? 4n : 6n,
    ),
  ],
  isUnspecified: [memberOverload("ip_is_unspecified", [ipType], boolType, isUnspecified)],
  isLoopback: [memberOverload("ip_is_loopback", [ipType], boolType, isLoopback)],
  isLinkLocalMulticast: [
    memberOverload("ip_is_link_local_multicast", [ipType], boolType, isLocalMulticast),
  ],
  isLinkLocalUnicast: [
    memberOverload("ip_is_link_local_unicast", [ipType], boolType, isLocalUnicast),
  ],
  isGlobalUnicast: [memberOverload("ip_is_global_unicast", [ipType], boolType, isGlobal)],
  cidr: [globalOverload("string_to_cidr", [stringType], cidrType, toCidr, stringScanCost())],
  isCIDR: [globalOverload("is_cidr", [stringType], boolType, succeeds(toCidr), stringScanCost())],
  containsIP: [
    memberOverload(
      "cidr_contains_ip_string",
      [cidrType, stringType],
      boolType,
      (c: Cidr, ip: string) => containsIp(c, toIp(ip)),
      containsCost(exactRange(0), true),
    ),
    memberOverload(
      "cidr_contains_ip_ip",
      [cidrType, ipType],
      boolType,
      containsIp,
      containsCost(exactRange(0), false),
    ),
  ],
  containsCIDR: [
    memberOverload(
      "cidr_contains_cidr_string",
      [cidrType, stringType],
      boolType,
      (c: Cidr, other: string) => containsCidr(c, toCidr(other)),
      containsCost(maskingCost, true),
    ),
    memberOverload(
      "cidr_contains_cidr",
      [cidrType, cidrType],
      boolType,
      containsCidr,
      containsCost(maskingCost, false),
    ),
  ],
  prefixLength: [
    memberOverload("cidr_prefix_length", [cidrType], intType, ({ prefix }: Cidr) => BigInt(prefix)),
  ],
  masked: [
    memberOverload("cidr_masked", [cidrType], cidrType, ({ address, prefix }: Cidr) => {
      const { family, base } = networkOf(address, prefix);
      return new Cidr({ family, value: base }, prefix);
    }),
  ],
  string: [
    globalOverload("ip_to_string", [ipType], stringType, (ip: Ip) => ip.toString(), unitCost),
    globalOverload("cidr_to_string", [cidrType], stringType, (c: Cidr) => c.toString(), unitCost),
  ],
  url: [globalOverload("string_to_url", [stringType], urlType, toUrl, stringScanCost())],
  isURL: [globalOverload("is_url_string", [stringType], boolType, isRequestUri)],
  getScheme: [memberOverload("url_get_scheme", [urlType], stringType, (u: Url) => u.parts.scheme)],
  getHost: [memberOverload("url_get_host", [urlType], stringType, (u: Url) => u.parts.host)],
  getHostname: [memberOverload("url_get_hostname", [urlType], stringType, (u: Url) => u.hostname)],
  getPort: [memberOverload("url_get_port", [urlType], stringType, (u: Url) => u.port)],
  getEscapedPath: [
    memberOverload("url_get_escaped_path", [urlType], stringType, (u: Url) => escapedPath(u.parts)),
  ],
  getQuery: [
    memberOverload("url_get_query", [urlType], map(stringType, list(stringType)), queryOf),
  ],
};

/** A part of a URL is no longer than the URL, unless escaping makes it grow by this factor. */
const urlPartCost = (growth = 1) =>
  cost((s) => ({ cost: exactRange(1), size: { min: 0, max: s.sizeOf(0).max * growth } }));

const urlCosts = {
  url: cost((s) => ({ cost: scale(s.sizeOf(0), STRING_COST_FACTOR), size: s.sizeOf(0) })),
  getScheme: urlPartCost(),
  getHost: urlPartCost(),
  getHostname: urlPartCost(),
  getPort: urlPartCost(),
  getEscapedPath: urlPartCost("%XX".length),
  getQuery: urlPartCost(),
};

/** The URL functions, with estimates for the sizes of their results. */
export const boundedUrls: Functions = Object.fromEntries(
  Object.entries(urlCosts).map(([name, bounded]) => [
    name,
    net[name]!.map((overload) => ({ ...overload, cost: bounded })),
  ]),
);
