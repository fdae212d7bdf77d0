// Translates the peers whose traffic a cluster needs to firewalld's settings.
import { isCidr, parseInputMatch } from "./chains.ts";
import type { Listing } from "./nftables.ts";

export interface Setting {
  /** The peer that needs it. */
  peer: string;
  zone: string;
  /** What follows "--add-" or "--remove-" for firewall-cmd, such as "interface=kb-0badcafe". */
  option: string;
}

/** firewalld's built-in zone that accepts everything. */
const TRUSTED = "trusted";

/**
 * Parses the output of `firewall-cmd --get-active-zones`, and returns the zones that may reject
 * traffic.
 */
export const filteringZones = (output: string): string[] =>
  (output.match(/^\S+/gm) ?? []).filter((zone) => zone !== TRUSTED);

/**
 * Interfaces and CIDRs join the trusted zone. Another machine gets only its port or destination, in
 * every zone, because its packets may arrive on any interface.
 */
export function settingsFor(peer: string, zones: readonly string[]): Setting[] {
  const { source = peer, destination, protocol, port } = parseInputMatch(peer) ?? {};
  if (source === peer && !isCidr(peer))
    return [{ peer, zone: TRUSTED, option: `interface=${peer.replace(/\*$/, "+")}` }];
  if (!destination && !protocol) return [{ peer, zone: TRUSTED, option: `source=${source}` }];
  const rule = [
    `rule family=${source.includes(":") ? "ipv6" : "ipv4"} source address=${source}`,
    ...(destination ? [`destination address=${destination}`] : []),
    ...(protocol ? [`port port=${port} protocol=${protocol}`] : []),
    "accept",
  ];
  return zones.map((zone) => ({ peer, zone, option: `rich-rule=${rule.join(" ")}` }));
}

/**
 * Whether a rule of firewalld's table already names the peer. Asking firewall-cmd would start
 * Python at every sync.
 */
export function hasRuleFor(peer: string, { nftables }: Listing): boolean {
  const { source = peer, destination, port } = parseInputMatch(peer) ?? {};
  const [address, length] = source.split("/");
  const isPrefix = length !== undefined && length !== (source.includes(":") ? "128" : "32");
  const operands = [
    isPrefix ? { prefix: { addr: address, len: Number(length) } } : address,
    destination,
    port,
  ];
  const texts = operands.flatMap((operand) =>
    operand === undefined ? [] : `"right":${JSON.stringify(operand)}}`,
  );
  return nftables.some(
    ({ rule }) =>
      rule !== undefined && texts.every((text) => JSON.stringify(rule.expr).includes(text)),
  );
}
