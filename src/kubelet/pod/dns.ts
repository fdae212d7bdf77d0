// Builds a pod's resolv.conf from its dnsPolicy and dnsConfig (Kubernetes
// documentation, "DNS for Services and Pods").
import type * as coreV1 from "../../api/gen/core/v1.ts";

export interface DnsConfig {
  servers: string[];
  searches: string[];
  options: string[];
}

/** A forwarder to the DNS servers on the machine's loopback. */
export interface DnsRelay {
  address: string;
  /**
   * Whether the node is a network namespace, whose host-network pods cannot reach the machine's
   * loopback either.
   */
  hasOwnLoopback: boolean;
}

export interface DnsSettings {
  clusterDns: readonly string[];
  clusterDomain: string;
  /** The node's resolver configuration. Undefined if the setting `resolvConf` is empty. */
  host: DnsConfig | undefined;
  /** The node's addresses. */
  hostIPs?: readonly string[];
  relay?: DnsRelay | undefined;
}

/** Keeps the last value of each option, such as "ndots:2". */
const mergeOptions = (options: readonly string[]): string[] => [
  ...new Map(options.map((o) => [o.split(":")[0], o])).values(),
];

/**
 * Parses the text of a resolv.conf as upstream's kubelet does. It drops the search domain ".", with
 * which musl 1.2.3 resolves nothing, ignores `domain`, and knows only comments that fill a line.
 */
export function parseResolvConf(text: string): DnsConfig {
  const config: DnsConfig = { servers: [], searches: [], options: [] };
  for (const line of text.split("\n")) {
    const [word, ...rest] = line.trim().split(/\s+/);
    if (word === "nameserver" && rest[0]) config.servers.push(rest[0]);
    else if (word === "search")
      config.searches = rest.filter((s) => s !== ".").map((s) => s.replace(/\.$/, ""));
    else if (word === "options") config.options = mergeOptions([...config.options, ...rest]);
  }
  return config;
}

/**
 * /etc/resolv.conf may name a loopback stub that pods cannot reach. systemd-resolved and
 * NetworkManager list the upstream servers in the other files.
 */
const resolvConfPaths = [
  "/etc/resolv.conf",
  "/run/systemd/resolve/resolv.conf",
  "/run/NetworkManager/no-stub-resolv.conf",
];

export const hasOnlyLoopbackServers = ({ servers }: DnsConfig): boolean =>
  servers.length > 0 && servers.every((ip) => /^(::ffff:)?127\./.test(ip) || ip === "::1");

/**
 * The resolver configuration that pods inherit. `read` gives a file's text, or undefined where
 * there is none.
 */
export function inheritedDns(read: (path: string) => string | undefined): DnsConfig {
  const found = resolvConfPaths.flatMap((path) => {
    const text = read(path);
    return text === undefined ? [] : [parseResolvConf(text)];
  });
  const [first = { servers: [], searches: [], options: [] }] = found;
  return hasOnlyLoopbackServers(first)
    ? (found.find((config) => config.servers.length > 0 && !hasOnlyLoopbackServers(config)) ??
        first)
    : first;
}

const unique = (items: string[]) => [...new Set(items)];

function hostServers(pod: coreV1.Pod, host: DnsConfig, relay: DnsRelay | undefined): string[] {
  const needsRelay =
    relay && hasOnlyLoopbackServers(host) && (relay.hasOwnLoopback || !pod.spec.hostNetwork);
  if (needsRelay) return [relay.address];
  // The zone of a link-local address names an interface of the node.
  return host.servers.filter((server) => pod.spec.hostNetwork || !server.includes("%"));
}

function defaultDns(pod: coreV1.Pod, { host, relay, hostIPs = [] }: DnsSettings): DnsConfig {
  if (host) return { ...host, servers: hostServers(pod, host, relay) };
  // With no settings at all, the runtime would copy the node's file.
  const servers = hostIPs.map((ip) => (ip.includes(":") ? "::1" : "127.0.0.1"));
  return { servers: servers.length > 0 ? servers : ["127.0.0.1"], searches: ["."], options: [] };
}

export function wantsClusterDns({ spec }: coreV1.Pod): boolean {
  const policy = spec.dnsPolicy ?? "ClusterFirst";
  return policy === "ClusterFirstWithHostNet" || (policy === "ClusterFirst" && !spec.hostNetwork);
}

export function podDns(pod: coreV1.Pod, settings: DnsSettings): DnsConfig {
  let config: DnsConfig;
  if (pod.spec.dnsPolicy === "None") config = { servers: [], searches: [], options: [] };
  else if (wantsClusterDns(pod) && settings.clusterDns.length > 0) {
    const domain = settings.clusterDomain;
    const own = domain ? [`${pod.metadata.namespace}.svc.${domain}`, `svc.${domain}`, domain] : [];
    config = {
      servers: [...settings.clusterDns],
      searches: unique([...own, ...(settings.host?.searches ?? [])]),
      options: ["ndots:5"],
    };
  } else config = defaultDns(pod, settings);

  const extra = pod.spec.dnsConfig;
  if (!extra) return config;
  const options = (extra.options ?? []).flatMap(({ name, value }) =>
    name ? [value ? `${name}:${value}` : name] : [],
  );
  return {
    servers: unique([...config.servers, ...(extra.nameservers ?? [])]),
    searches: unique([...config.searches, ...(extra.searches ?? [])]),
    options: mergeOptions([...config.options, ...options]),
  };
}

const MAX_NAMESERVERS = 3;
const MAX_SEARCHES = 32;
const MAX_SEARCH_LENGTH = 253;
const MAX_SEARCH_LINE = 2048;

/** Drops entries beyond the resolvers' limits. `warnings` are the messages of upstream's events. */
export function withinDnsLimits(config: DnsConfig): { config: DnsConfig; warnings: string[] } {
  const servers = config.servers.slice(0, MAX_NAMESERVERS);
  const searches = config.searches
    .slice(0, MAX_SEARCHES)
    .filter((search) => search.length <= MAX_SEARCH_LENGTH);
  while (searches.join(" ").length > MAX_SEARCH_LINE) searches.pop();
  const warnings: string[] = [];
  if (servers.length < config.servers.length)
    warnings.push(
      `Nameserver limits were exceeded, some nameservers have been omitted, the applied nameserver line is: ${servers.join(" ")}`,
    );
  if (searches.length < config.searches.length)
    warnings.push(
      `Search Line limits were exceeded, some search paths have been omitted, the applied search line is: ${searches.join(" ")}`,
    );
  return { config: { ...config, servers, searches }, warnings };
}

/** The message of upstream's Event for a node's file whose search domains pods cannot all get. */
export function searchLimitProblem(
  path: string,
  { searches }: DnsConfig,
  clusterDomain: string,
): string | undefined {
  const file = `Resolv.conf file '${path}' contains`;
  const limit = MAX_SEARCHES - (clusterDomain ? 3 : 0);
  if (searches.length > limit)
    return `${file} search line consisting of more than ${limit} domains!`;
  if (searches.some((search) => search.length > MAX_SEARCH_LENGTH))
    return `${file} a search path which length is more than allowed ${MAX_SEARCH_LENGTH} chars!`;
  if (searches.join(" ").length > MAX_SEARCH_LINE)
    return `${file} search line which length is more than allowed ${MAX_SEARCH_LINE} chars!`;
  return undefined;
}
