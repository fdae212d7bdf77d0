// Derives the packet filter's rules from the model. Linux accepts a packet for any of its addresses
// on any link, and a node forwards, so without them a neighbor with a route would reach all pods,
// all Services, and the machine's other networks.
//
// Every packet that a client sends is judged, and not only its first. A connection therefore ends
// when its source is no longer allowed.
import { MIRRORED_LOOPBACK } from "../mirrored-loopback.ts";
import { type Bridge, POD_LINK_KINDS } from "./links.ts";
import { localEndpoints, type Model } from "./model.ts";
import type { Endpoint, Port } from "./ports.ts";

/** The bit of the packet mark that shows the fuse that the rules are in place. */
export const SEEN_MARK = 0x10;
/**
 * The fuse takes any of these bits for it, because other programs route by exact marks that must not
 * change. The bits of kube-proxy and Felix do not count: their tables may return from a flush first.
 */
export const FUSE_MASK = 0xfff;
/**
 * The mark for which the machine's own firewall accepts a packet. It has SEEN_MARK, and a pattern in
 * the highest bits that neither a small number nor a mark of all ones has.
 */
export const ACCEPTED_MARK = 0xa000_0050;
export const ACCEPTED_MASK = 0xf000_0050;

/**
 * The sets that follow Services by element. "published" has their load balancer and external IPs, and
 * "backends" their endpoints that are neither in the cluster's CIDRs nor on the machine.
 */
export const SERVICE_SETS = ["published", "backends"] as const;
export type ServiceSet = (typeof SERVICE_SETS)[number];

/** All conditions must hold. A rule with an empty list matches nothing, and is left out. */
export interface Match {
  /** "reply" includes ICMP errors, and "tracked" is any packet of a connection but its first. */
  state?: "reply" | "tracked" | "untracked" | "dnat" | "snat";
  /** A name may end in "*". */
  link?: string;
  outLink?: string;
  linkKinds?: readonly string[];
  /** Unlike the other lists, it may be empty. */
  exceptLinks?: readonly string[];
  /** Frames that the bridge switches. With br_netfilter, they pass the hooks of IP too. */
  switchedBy?: Bridge;
  /** A frame to one of these addresses is routed, and not switched. */
  exceptMacs?: readonly string[];
  /** After forwarding: a bridge has switched the packet, which then has no input interface. */
  isSwitched?: true;
  /** The source is an address of the machine. */
  isFromMachine?: true;
  /** "unseen" would not pass the fuse, and "service" is kube-proxy's default masquerade bit. */
  mark?: "unseen" | "accepted" | "service";
  sources?: readonly string[];
  destinations?: readonly string[];
  endpoints?: readonly Endpoint[];
  /** The destination and its port are in this set. */
  set?: ServiceSet;
  ports?: readonly Port[];
  /** A TCP segment with the flag RST. */
  isReset?: true;
  /** With IPv6, ICMP includes neighbor discovery. */
  ipProtocol?: "icmp" | "ipip";
}

export interface Rule extends Match {
  /**
   * "pass" leaves the packet to the other tables, and "accept" gives it ACCEPTED_MARK first. "ignore"
   * hides it from conntrack, and so from NAT. "reset" answers a TCP segment with a reset. "see" sets
   * SEEN_MARK and "unmark" removes ACCEPTED_MARK, and the chain goes on after these two.
   */
  action: "pass" | "accept" | "drop" | "reset" | "ignore" | "see" | "unmark";
}

/** In the order in which a packet meets them. */
export interface Chains {
  /** Before conntrack. */
  raw: Rule[];
  /** Before DNAT, where a cluster IP can still be told from a node port. */
  prerouting: Rule[];
  /** After DNAT, and after other programs have set the marks that they route by. */
  seen: Rule[];
  /** Before the `input` and `forward` of all clusters, which must not undo each other's marks. */
  unmark_input: Rule[];
  unmark_forward: Rule[];
  input: Rule[];
  forward: Rule[];
  /** After the `forward` of all clusters. */
  transit: Rule[];
  /** After SNAT. */
  postrouting: Rule[];
}

const matchesNothing = ({ sources, destinations, endpoints, ports }: Match): boolean =>
  [sources, destinations, endpoints, ports].some((list) => list?.length === 0);

const all = (action: Rule["action"], ...matches: Match[]): Rule[] =>
  matches.filter((match) => !matchesNothing(match)).map((match) => ({ ...match, action }));

const fromLinks = (links: readonly string[]): Match[] => links.map((link) => ({ link }));

const LOOPBACKS = ["lo", MIRRORED_LOOPBACK];

/** A plugin's new link is the cluster's from its first packet, because a pod must not wait. */
function fromCluster({ links, hasUnknownLinks, roles }: Model): Match[] {
  const virtualMachines = roles.guests.filter((link) => !roles.containers.includes(link));
  const exceptLinks = [...roles.uplinks, ...virtualMachines];
  return [
    ...fromLinks(links),
    ...(hasUnknownLinks ? [{ linkKinds: [...POD_LINK_KINDS, "bridge"], exceptLinks }] : []),
  ];
}

const switched = ({ roles }: Model): Match[] => roles.bridges.map((switchedBy) => ({ switchedBy }));

export const uplinkBridges = ({ roles }: Model): Bridge[] =>
  roles.bridges.filter(({ name }) => roles.uplinks.includes(name));

const LOOPBACK_CIDRS = { IPv4: ["127.0.0.0/8"], IPv6: [] };

/** Source addresses whose packets no machine routes. */
const UNROUTED = { IPv4: ["0.0.0.0/32"], IPv6: ["::/128", "fe80::/10"] };

/** The bridges of all clusters' pods and simulated hosts. */
const CLUSTER_BRIDGES = ["kb-*", "kn-*"];

const see = (...matches: Match[]): Rule[] =>
  all("see", ...matches.map((match): Match => ({ ...match, mark: "unseen" })));

/**
 * Both ends of a revoked connection get a reset: the server the client's own. Other connections only
 * stall, because the cause may pass, as while the set of published Services is filled again.
 */
const refuse = ({ revoked: sources }: Model, match: Match): Rule[] => [
  ...all("pass", { ...match, state: "tracked", sources, isReset: true }),
  ...all("reset", { ...match, state: "tracked", sources }),
  ...all("drop", match),
];

const admissionRules = (model: Model): Rule[] => [
  ...all(
    "pass",
    ...fromCluster(model),
    { state: "reply" },
    ...fromLinks([...LOOPBACKS, ...model.roles.containers]),
    ...switched(model),
    { sources: model.peers },
    { sources: model.allowed },
    { endpoints: model.published },
  ),
  ...refuse(model, { endpoints: model.closed }),
  ...all("pass", ...(model.isPrivate ? [] : [{ set: "published" } as const])),
  ...all("pass", { destinations: model.overlapped }),
  ...refuse(model, { destinations: model.exported.length > 0 ? model.nodeAddresses : [] }),
  ...all("pass", { destinations: model.exported }),
  ...refuse(model, { destinations: model.inside }),
];

function inputRules(model: Model): Rule[] {
  const needs: Match[] = [
    { state: "tracked" },
    { ports: model.ownPorts },
    { endpoints: localEndpoints(model) },
    { ipProtocol: "icmp" },
    { ipProtocol: "ipip" },
  ];
  const members = [...fromCluster(model), { sources: model.peers }];
  return [
    ...all("pass", { link: "lo" }),
    ...all(
      "accept",
      ...members.flatMap((member) => needs.map((need) => ({ ...member, ...need }))),
      { ports: model.relayedPorts },
      { endpoints: model.relayedEndpoints },
      { state: "dnat", endpoints: model.isPrivate ? [] : model.endpoints },
    ),
    // Whatever comes this far to `inside` or `closed` has been admitted.
    ...all("pass", { destinations: model.overlapped }),
    ...all(
      "accept",
      { endpoints: model.closed },
      { destinations: model.inside, ports: model.ownPorts },
    ),
  ];
}

/** The firewall sees this traffic only because kubun has turned on br_netfilter. */
const withinBridges = ({ wasFilteringBridges, roles }: Model): Match[] =>
  wasFilteringBridges
    ? []
    : [
        ...roles.guests.map((link) => ({ link, outLink: link })),
        ...roles.bridges
          .filter(({ name }) => !roles.guests.includes(name))
          .map(({ name, macs }) => ({ link: name, outLink: name, exceptMacs: macs })),
      ];

const forwardRules = (model: Model): Rule[] => [
  ...all(
    "accept",
    ...fromCluster(model),
    ...model.links.map((outLink) => ({ outLink })),
    ...withinBridges(model),
  ),
  ...all("pass", { state: "untracked" }),
  ...all(
    "accept",
    { destinations: model.inside },
    { state: "reply", sources: model.inside },
    { state: "dnat", set: "backends" },
  ),
];

/** The rules of one cluster. */
export function clusterRules(model: Model): Partial<Chains> {
  const { family, inside, closed } = model;
  // Another program may have set it, and a packet inherits the mark of the tunnel that carried it.
  const unmark = all("unmark", { mark: "accepted" });
  return {
    // Guests may use the cluster's CIDRs among themselves, and kube-proxy must leave them alone.
    raw: switched(model).flatMap((match) =>
      all("ignore", { ...match, destinations: inside }, { ...match, sources: inside }),
    ),
    prerouting: [
      // Node ports on 127.0.0.1 need route_localnet, which opens that address (CVE-2020-8558).
      ...all("drop", { destinations: LOOPBACK_CIDRS[family], exceptLinks: LOOPBACKS }),
      ...admissionRules(model),
    ],
    seen: [
      ...all("pass", ...switched(model)),
      ...see(
        ...fromCluster(model),
        { destinations: inside },
        { state: "dnat" },
        { endpoints: closed },
      ),
      // A node port or host port now has its pod's address, so the same rules close it.
      ...(model.isPrivate ? admissionRules(model) : []),
    ],
    unmark_input: unmark,
    unmark_forward: unmark,
    input: inputRules(model),
    forward: forwardRules(model),
  };
}

/**
 * The rules that all clusters share on a machine that did not forward. They route only what a
 * cluster has accepted, and what another program asks for with a NAT rule: a published port, or a
 * guest's connection. Docker and libvirt may start later, and find forwarding on.
 */
export function transitRules(model: Model): Partial<Chains> {
  // Only bridges are listed, so that all clusters and their processes agree.
  const uplinks = uplinkBridges(model).map(({ name }) => name);
  const fromGuest: Match = { linkKinds: ["bridge"], exceptLinks: uplinks };
  // Only after SNAT does it show whether a bridge's packet is translated, or just switched.
  const undecided = [fromGuest, ...uplinks.map((link) => ({ link, outLink: link }))];
  const wanted = all("pass", { mark: "accepted" }, { state: "reply" }, { state: "dnat" });
  return {
    seen: [
      // These are for a cluster's own rules to see.
      ...all(
        "pass",
        { state: "dnat", mark: "service" },
        { destinations: LOOPBACK_CIDRS[model.family], exceptLinks: LOOPBACKS },
      ),
      ...see({ state: "reply" }, { state: "dnat" }, fromGuest),
    ],
    transit: [
      ...wanted,
      ...all("drop", ...fromLinks(CLUSTER_BRIDGES)),
      ...all("pass", ...undecided),
      { action: "drop" },
    ],
    postrouting: [
      // Some of the machine's own packets, such as those of neighbor discovery, have an input interface.
      ...all(
        "pass",
        { isSwitched: true },
        { isFromMachine: true },
        { sources: UNROUTED[model.family] },
      ),
      ...wanted,
      // Another program may have replaced the mark of a cluster's packet since `transit`.
      ...all("pass", ...fromLinks(CLUSTER_BRIDGES), { ...fromGuest, state: "snat" }),
      ...all("drop", ...undecided),
    ],
  };
}

/** `transitRules` for legacy iptables, which has no hook after SNAT. */
export const legacyTransitRules = ({ roles }: Model): Rule[] => [
  ...all(
    "pass",
    { mark: "accepted" },
    { state: "reply" },
    { state: "dnat" },
    ...roles.bridges.map(({ name }) => ({ link: name, outLink: name })),
    ...fromLinks(roles.guests),
  ),
  { action: "drop" },
];
