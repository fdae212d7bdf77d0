// Generates a machine from a seed: its links and firewall, the cluster's settings, and what happens.
import { seeded } from "../../../../src/testing/seed.ts";

/** A further network of the machine, such as a VPN or a second LAN. */
export interface Side {
  name: string;
  /** "device" is a link that is no veth, and a "…-bridge" has such a link as its port. */
  kind: "device" | "veth" | "device-bridge" | "veth-bridge";
  /** Whether the machine's address is a /32, as in many VPNs. */
  isPointToPoint: boolean;
  isLate: boolean;
}

export type Event = "connect" | "reload" | "kill" | "terminate" | "up" | "revoke" | "down";

/** Another program's rules that set the packet mark, and that redirect two ports. */
export interface Marks {
  value: number;
  /** "mangle" is in the input and forward hooks, and "filter" is in the firewall's own input chain. */
  place: "raw" | "prerouting" | "mangle" | "filter";
}

export interface Machine {
  seed: number;
  uplink: "eth0" | "bridge" | "macvlan";
  sides: Side[];
  /** Containers behind NAT, as Docker makes them. */
  docker: "none" | "early" | "late";
  /** Two virtual machines on a bridge, which use the cluster's CIDRs among themselves. */
  guests: "none" | "early" | "late";
  firewall: "none" | "iptables" | "nftables";
  /** Whom the firewall admits to the published ports. "printed" runs the commands that `up` prints. */
  admits: "nobody" | "office" | "printed";
  marks: Marks | undefined;
  /** Other programs listen on the numbers of the components' ports, on one address or on all. */
  servers: "none" | "address" | "wildcard";
  wasForwarding: boolean;
  wasFilteringBridges: boolean;
  /** A masquerade rule for all traffic, which does nothing while forwarding is off. */
  hasIdleNat: boolean;
  rpFilter: number;
  network: "bridge" | "host-gw" | "calico" | "plugin" | "isolated";
  isUserspace: boolean;
  isDualStack: boolean;
  nodes: number;
  hasWorker: boolean;
  allowsSource: boolean;
  ingress: "none" | "private" | "published";
  publishesApi: boolean;
  publishesMetrics: boolean;
  hasRegistry: boolean;
  /** A pod and a Service ask for ports of the cluster's components. */
  hasPortThieves: boolean;
  events: Event[];
}

/** Some look like those of kubun, Calico or Docker. */
const LINK_NAMES = ["wg0", "tun0", "eth1", "br-lan", "c0ffee", "kb-lab", "docker1", "wlan0"];

/** The last is kubun's own, which the manual reserves for the chains of the firewall itself. */
const MARKS = [1, 80, 0xe1f1, 0x4000, 0xffff, 0xffff_ffff, 0xa000_0050];

const STORIES: readonly (readonly Event[])[] = [
  [],
  ["reload"],
  ["reload"],
  ["kill", "reload"],
  ["terminate", "reload"],
  ["kill", "reload", "up"],
  ["down"],
];

export function generateMachine(seed: number): Machine {
  const random = seeded(Math.imul(seed, 0x9e3779b1));
  const chance = (share: number): boolean => random() < share;
  const pick = <T>(...items: T[]): T => items[Math.floor(random() * items.length)]!;
  const network = chance(0.72) ? "bridge" : pick("host-gw", "calico", "plugin", "isolated");
  const isOrdinary = network !== "plugin" && network !== "isolated";
  const firstName = Math.floor(random() * LINK_NAMES.length);
  const sides = Array.from({ length: pick(1, 2, 2, 3) }, (_, i): Side => {
    const kind = pick<Side["kind"]>("device", "device", "veth", "device-bridge", "veth-bridge");
    return {
      name: LINK_NAMES[(firstName + i) % LINK_NAMES.length]!,
      kind,
      isPointToPoint: kind === "device" && chance(0.4),
      isLate: chance(0.4),
    };
  });
  const docker = pick<Machine["docker"]>("none", "none", "none", "early", "late", "late");
  const guests = pick<Machine["guests"]>("none", "none", "early", "late");
  const allowsSource = network !== "isolated" && chance(0.4);
  const hasWorker = isOrdinary && chance(0.14);
  const events = [...pick(...STORIES)];
  if (allowsSource && !hasWorker && chance(0.3)) events.unshift("revoke");
  // Links may also appear while no process of the cluster runs.
  if (sides.some(({ isLate }) => isLate) || docker === "late" || guests === "late")
    events.splice(Math.floor(random() * (events.length + 1)), 0, "connect");
  const place = pick<Marks["place"]>("raw", "prerouting", "mangle", "filter");
  const value = pick(...MARKS.slice(0, place === "filter" ? -1 : undefined));
  return {
    seed,
    uplink: pick("eth0", "bridge", "macvlan"),
    sides,
    docker,
    guests,
    firewall: pick("none", "iptables", "nftables"),
    admits: pick("nobody", "office", "printed"),
    marks: chance(0.4) ? { value, place } : undefined,
    servers: network === "isolated" ? "none" : pick("none", "address", "wildcard"),
    wasForwarding: docker === "early" || chance(0.1),
    wasFilteringBridges: chance(0.3),
    hasIdleNat: chance(0.15),
    rpFilter: pick(0, 1, 2),
    network,
    isUserspace: network === "bridge" && chance(0.12),
    isDualStack: isOrdinary && chance(0.35),
    nodes: isOrdinary && !hasWorker && chance(0.08) ? 2 : 1,
    hasWorker,
    allowsSource,
    ingress: isOrdinary && chance(0.25) ? pick("private", "published", "published") : "none",
    publishesApi: isOrdinary && chance(0.35),
    publishesMetrics: isOrdinary && chance(0.25),
    hasRegistry: isOrdinary && chance(hasWorker ? 0.6 : 0.05),
    hasPortThieves: network !== "plugin" && chance(0.12),
    events,
  };
}
