// Outbound connectivity of a rootless cluster, through a user-mode network stack on the host:
// slirp4netns or pasta.
import { which } from "../../../platform/runtime/which.ts";
import { shellQuote } from "../../../platform/shell-word.ts";

/**
 * A prefix from the benchmarking range (RFC 2544). slirp4netns' default is also QEMU's and
 * VirtualBox's, and would hide their network.
 */
const PREFIX = "198.19.254";
export const UPLINK_CIDR = `${PREFIX}.0/24`;
export const UPLINK_DNS = `${PREFIX}.3`;
/**
 * Where the cluster's DNS relay listens. Its port is not 53, which pods with hostNetwork or a
 * hostPort may need.
 */
export const DNS_RELAY = { host: `${PREFIX}.53`, port: 10_053 } as const;
/** The address of the link on which forwarded clients of other machines arrive. */
export const CLIENTS_LINK_IP = `${PREFIX}.54`;
const LINK = "tap0";
/** The link to a machine with a firewall: see firewall-link.ts. */
export const MACHINE_LINK = "firewall0";
const MTU = "65520";

/**
 * Each helper's arguments for attaching to the namespaces of process `pid`. Neither helper lets
 * pods reach the machine's loopback.
 */
const helpers: Readonly<Record<string, (pid: string) => string[]>> = {
  // This helper is preferred, because it also works while the machine is offline.
  slirp4netns: (pid) => [
    "--configure",
    `--mtu=${MTU}`,
    `--cidr=${UPLINK_CIDR}`,
    "--disable-host-loopback",
    pid,
    LINK,
  ],
  pasta: (pid) => [
    ...[
      "--foreground",
      "--quiet",
      "--config-net",
      "--ipv4-only",
      "--no-map-gw",
      "--mtu",
      MTU,
      "--ns-ifname",
      LINK,
    ],
    ...[
      "--address",
      `${PREFIX}.100`,
      "--netmask",
      "24",
      "--gateway",
      `${PREFIX}.2`,
      "--dns-forward",
      UPLINK_DNS,
    ],
    ...["--tcp-ports", "none", "--udp-ports", "none", "--tcp-ns", "none", "--udp-ns", "none", pid],
  ],
};

/** Returns the first installed network helper, or undefined if there is none. */
export const findUplinkHelper = (): string | undefined =>
  Object.keys(helpers).find((name) => which(name));

export const uplinkCommand = (helper: string, pid: number): string[] => [
  helper,
  ...helpers[helper]!(String(pid)),
];

/** Whether the text of /proc/PID/net/route has the helper's default route. */
export const hasDefaultRoute = (routes: string): boolean =>
  routes.includes(`\n${LINK}\t00000000\t`);

/**
 * Rewrites the host's resolv.conf to use the helper's DNS forwarder, because the namespace cannot
 * reach a resolver on host loopback.
 */
export const resolvConfOf = (hostResolvConf: string): string =>
  [
    `nameserver ${UPLINK_DNS}`,
    ...hostResolvConf.split("\n").filter((line) => /^(search|domain|options)\s/.test(line)),
    "",
  ].join("\n");

const toDnsRelay = `ip daddr ${UPLINK_DNS} meta l4proto { tcp, udp } th dport 53 dnat to ${DNS_RELAY.host}:${DNS_RELAY.port}`;

/**
 * The nftables script for the namespace that has the uplink. The helper answers only its own
 * address, so other hosts are masqueraded. DNS queries go to the relay, because the helper's
 * forwarder asks only one of the machine's servers, and knows no node.
 */
const uplinkRules = `table ip kubun-uplink {
  chain prerouting { type nat hook prerouting priority -110; ${toDnsRelay}; }
  chain output { type nat hook output priority -110; ${toDnsRelay}; }
  chain postrouting { type nat hook postrouting priority 110; oifname { "${LINK}", "${MACHINE_LINK}" } masquerade; }
}`;

const legacyRules = [
  ...[LINK, MACHINE_LINK].map((link) => `POSTROUTING -o ${link} -j MASQUERADE`),
  ...["PREROUTING", "OUTPUT"].flatMap((chain) =>
    ["tcp", "udp"].map(
      (protocol) =>
        `${chain} -d ${UPLINK_DNS} -p ${protocol} --dport 53 -j DNAT --to ${DNS_RELAY.host}:${DNS_RELAY.port}`,
    ),
  ),
];

/**
 * A shell command that installs those rules with nftables, or else with legacy iptables. Without
 * NAT, the helper's own forwarder answers DNS queries, and proxy ARP leads replies to other hosts.
 */
export const uplinkSetup = [
  `nft ${shellQuote(uplinkRules)} 2>/dev/null`,
  `{ ${legacyRules.map((rule) => `iptables-legacy -t nat -A ${rule}`).join(" && ")}; } 2>/dev/null`,
  "echo 1 >/proc/sys/net/ipv4/conf/default/proxy_arp",
].join(" || ");
