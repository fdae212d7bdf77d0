// Derives the packet filter's rules from the model. Linux accepts a packet for any of its addresses
// on any link, and a node forwards, so without them a neighbor with a route would reach all pods,
// all Services, and the machine's other networks.
//
// Every packet that a client sends is judged, and not only its first. A connection therefore ends
// when its source is no longer allowed.
import { MIRRORED_LOOPBACK } from "../mirrored-loopback.ts";
import { type Bridge, POD_LINK_KINDS } from "./links.ts";
import type { Model } from "./model.ts";
import type { Endpoint, Port } from "./ports.ts";

/** The bit of the packet mark that shows the fuse that the rules are in place. */
export const SEEN_MARK = 0x10;
/**
 * The fuse takes any of these bits for it, because other programs route by exact marks that must not
 * change. The bits of kube-proxy and Felix do not count: their tables may return from a flush first.
 */
export const FUSE_MASK = 0xfff;
/** The bits of the packet mark for which the machine's own firewall accepts a packet. */
export const ACCEPTED_MARK = 0x50;
/** Those that a packet has between the chains `transit` and `postrouting`. */
export const DEFERRED_MARK = 0x30;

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
  /** After forwarding: a bridge has switched the packet, which then has no input interface. */
  isSwitched?: true;
  /** "kubun" is SEEN_MARK or ACCEPTED_MARK alone, and "service" kube-proxy's default masquerade bit. */
  mark?: "seen" | "kubun" | "accepted" | "deferred" | "service";
  sources?: readonly string[];
  destinations?: readonly string[];
  endpoints?: readonly Endpoint[];
  /** A load balancer or external IP of a Service, with its port. */
  isPublished?: true;
  ports?: readonly Port[];
  /** A TCP segment with the flag RST. */
  isReset?: true;
  /** With IPv6, ICMP includes neighbor discovery. */
  ipProtocol?: "icmp" | "ipip";
}

export interface Rule extends Match {
  /**
   * "pass" leaves the packet to the other tables. "ignore" hides it from conntrack, and so from NAT.
   * "see", "accept" and "defer" set the marks, and "release" undoes "defer". "judge" goes on with the
   * chain `marks`, and "refuse" with `refused`. "reset" answers a TCP segment with a reset.
   */
  action:
    | "pass"
    | "drop"
    | "reset"
    | "refuse"
    | "ignore"
    | "unmark"
    | "see"
    | "accept"
    | "defer"
    | "release"
    | "judge";
}

export interface Chains {
  /** Before conntrack. */
  raw: Rule[];
  /** What `prerouting` and `translated` do not admit. */
  refused: Rule[];
  /** Before DNAT, where a cluster IP can still be told from a node port. */
  prerouting: Rule[];
  /** After DNAT. It closes the node ports and host ports of a private cluster. */
  translated: Rule[];
  /** After other programs have set their marks. */
  seen: Rule[];
  /** What the cluster's pods and machines need of this machine. */
  marks: Rule[];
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

const rawRules = ({ family }: Model): Rule[] => [
  // A packet inherits the mark of the tunnel's packet that carried it.
  ...all("unmark", { mark: "kubun", exceptLinks: ["lo"] }),
  // Node ports on 127.0.0.1 need route_localnet, which opens that address (CVE-2020-8558).
  ...all("drop", {
    destinations: family === "IPv4" ? ["127.0.0.0/8"] : [],
    exceptLinks: LOOPBACKS,
  }),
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
  ...all("refuse", { endpoints: model.closed }),
  ...all("pass", ...(model.isPrivate ? [] : [{ isPublished: true } as const])),
  ...all("pass", { destinations: model.overlapped }),
  ...all("refuse", { destinations: model.exported.length > 0 ? model.nodeAddresses : [] }),
  ...all("pass", { destinations: model.exported }),
  ...all("refuse", { destinations: model.inside }),
];

/**
 * Both ends of a revoked connection get a reset: the server the client's own. Other connections only
 * stall, because the cause may pass, as while the set of published Services is filled again.
 */
const refusalRules = ({ revoked: sources }: Model): Rule[] => [
  ...all("pass", { state: "tracked", sources, isReset: true }),
  ...all("reset", { state: "tracked", sources }),
  { action: "drop" },
];

/** Whatever comes this far to `inside` or `closed` has been admitted. */
const inputRules = (model: Model): Rule[] => [
  ...all("pass", { link: "lo" }),
  ...all("judge", ...fromCluster(model)),
  ...all(
    "accept",
    { ports: model.publicPorts },
    { endpoints: model.publicEndpoints },
    { endpoints: model.closed },
    { state: "dnat", endpoints: model.isPrivate ? [] : model.endpoints },
  ),
  ...all("judge", { sources: model.peers }),
  ...all("pass", { destinations: model.overlapped }),
  ...all("accept", { destinations: model.inside, ports: model.ownPorts }),
];

const forwardRules = (model: Model): Rule[] => [
  ...all("accept", ...fromCluster(model), ...model.links.map((outLink) => ({ outLink }))),
  // The firewall sees this traffic only because kubun has turned on br_netfilter.
  ...all(
    "accept",
    ...(model.wasFilteringBridges
      ? []
      : [...new Set([...model.roles.guests, ...model.roles.bridges.map(({ name }) => name)])]
    ).map((link) => ({ link, outLink: link })),
  ),
  ...all("pass", { state: "untracked" }),
  ...all(
    "accept",
    { destinations: model.inside },
    { state: "reply", sources: model.inside },
    { state: "dnat", mark: "service" },
  ),
];

/** The rules of one cluster. */
export function clusterRules(model: Model): Partial<Chains> {
  const { inside, ownPorts, endpoints, closed } = model;
  return {
    raw: [
      ...rawRules(model),
      // Guests may use the cluster's CIDRs among themselves, and kube-proxy must leave them alone.
      ...switched(model).flatMap((match) =>
        all("ignore", { ...match, destinations: inside }, { ...match, sources: inside }),
      ),
    ],
    refused: refusalRules(model),
    prerouting: admissionRules(model),
    ...(model.isPrivate && { translated: admissionRules(model) }),
    seen: [
      ...all("pass", { mark: "seen" }),
      ...all("see", ...fromCluster(model)),
      ...all("pass", ...switched(model)),
      ...all("see", { destinations: inside }, { state: "dnat" }, { endpoints: closed }),
    ],
    marks: all(
      "accept",
      { state: "tracked" },
      { state: "dnat" },
      { ports: ownPorts },
      { endpoints },
      { ipProtocol: "icmp" },
      { ipProtocol: "ipip" },
    ),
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
  const exceptLinks = uplinkBridges(model).map(({ name }) => name);
  const fromGuest: Match = { linkKinds: ["bridge"], exceptLinks };
  return {
    raw: rawRules(model),
    seen: [
      // A Service's packets are for its own cluster's rules to see.
      ...all("pass", { mark: "seen" }, { mark: "service" }),
      ...all("see", { state: "reply" }, { state: "dnat" }, fromGuest),
    ],
    transit: [
      ...all("pass", { mark: "accepted" }, { state: "reply" }, { state: "dnat" }),
      // Only after SNAT does it show whether a bridge's packet is translated, or just switched.
      ...all("defer", { linkKinds: ["bridge"] }),
      { action: "drop" },
    ],
    postrouting: [
      ...all(
        "release",
        { mark: "deferred", isSwitched: true },
        { ...fromGuest, mark: "deferred", state: "snat" },
      ),
      ...all("drop", { mark: "deferred", linkKinds: ["bridge"] }),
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
