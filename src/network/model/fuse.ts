// Derives the fuse from the model. `nft flush ruleset` removes the rules, and leaves forwarding and
// the cluster's addresses. The fuse is a few policies of the kernel's IPsec database, which no
// firewall touches. They block packets without a mark, and the rules mark what they let pass.
//
// Routing rules could not do this: they do not see packets to the machine's own addresses, and
// rp_filter would take the reverse of each permitted packet for a blocked one.
import { asCidr, isWithin, type Model } from "./model.ts";

export interface FusePolicy {
  /** As `ip xfrm policy` takes it, with the direction. The kernel compares it before NAT. */
  selector: string;
  action: "allow" | "block";
}

const block = (selector: string): FusePolicy => ({ selector, action: "block" });
const allow = (selector: string): FusePolicy => ({ selector, action: "allow" });

const ANY = { IPv4: "0.0.0.0/0", IPv6: "::/0" };

/** The policies that all clusters of the machine share. The first that matches applies. */
export const machineFuse = ({ family, wasForwarding }: Model): FusePolicy[] => [
  ...(family === "IPv4"
    ? [allow("src 127.0.0.0/8 dst 127.0.0.0/8 dir in"), block("dst 127.0.0.0/8 dir in")]
    : []),
  ...(wasForwarding ? [] : [block(`dst ${ANY[family]} dir fwd`)]),
];

/** The policies of one cluster. Its own parts still reach the machine, whose API server they need. */
export function clusterFuse({ inside, closed }: Model): FusePolicy[] {
  const outside = closed.filter(({ ip }) => !isWithin(inside, ip));
  const own = new Set([...inside, ...outside.map(({ ip }) => asCidr(ip))]);
  return [
    ...Array.from(own, (cidr) => allow(`src ${cidr} dir in`)),
    ...inside.flatMap((cidr) => [block(`dst ${cidr} dir in`), block(`dst ${cidr} dir fwd`)]),
    ...outside.map(({ ip, protocol, port }) =>
      block(`dst ${asCidr(ip)} proto ${protocol} dport ${port} dir in`),
    ),
  ];
}
