// Finds the published ports that the machine's firewall drops by default, and the commands that open
// them. It is pure: `Firewall.inputFilters` gathers the facts.
import { type Family, familyOf } from "../../api/rules/ip.ts";

/** A TCP port on which the user has asked a component to serve other machines. */
export interface PublishedPort {
  /** Such as "the API server". */
  owner: string;
  port: number;
  /** Undefined for all IPv4 addresses. */
  address?: string | undefined;
}

/** The program with which the user changes a firewall. */
export type FirewallTool =
  | { name: "ufw" }
  | { name: "firewalld"; zone?: string | undefined }
  | { name: "iptables"; program: string }
  | { name: "nftables"; chain: string };

/** An input chain that drops by default. */
export interface InputFilter {
  /** Such as "ip filter INPUT". */
  chain: string;
  families: readonly Family[];
  tool: FirewallTool;
  /** The ranges of TCP ports that the owner's rules name, whatever they do with them. */
  namedPorts: readonly (readonly [first: number, last: number])[];
}

export interface FirewallFacts {
  filters: readonly InputFilter[];
  published: readonly PublishedPort[];
  /** Those that the running cluster has opened to everyone, and that its next start will not. */
  opened?: readonly PublishedPort[];
}

export interface PortFinding {
  code: "PortBlocked" | "PortWillClose";
  /** Such as "ports 80, 443 of the Ingress controller". */
  subject: string;
  /** The firewall's name, or its chain. */
  firewall: string;
  /** The command that opens the ports to everyone. */
  remedy: string;
}

export function openCommand(tool: FirewallTool, ports: readonly number[]): string {
  switch (tool.name) {
    case "ufw":
      return `sudo ufw allow ${ports.join()}/tcp`;
    case "firewalld": {
      const zone = tool.zone ? [`--zone=${tool.zone}`] : [];
      const flags = [...zone, ...ports.map((port) => `--add-port=${port}/tcp`)].join(" ");
      // A reload would drop the cluster's own settings for some seconds.
      return `sudo firewall-cmd ${flags} && sudo firewall-cmd --permanent ${flags}`;
    }
    case "iptables": {
      const match = ports.length > 1 ? "-m multiport --dports" : "--dport";
      return `sudo ${tool.program} -I INPUT -p tcp ${match} ${ports.join()} -j ACCEPT`;
    }
    case "nftables": {
      const match = ports.length > 1 ? `"{ ${ports.join(", ")} }"` : ports[0];
      return `sudo nft insert rule ${tool.chain} tcp dport ${match} accept`;
    }
  }
}

/** For a machine whose firewall cannot be read from here: a line with a command for each tool. */
export function openCommands(ports: readonly number[]): string {
  const tools: FirewallTool[] = [
    { name: "ufw" },
    { name: "firewalld" },
    { name: "iptables", program: "iptables" },
    { name: "nftables", chain: "inet filter input" },
  ];
  return tools
    .map((tool) => `\n  ${`${tool.name}:`.padEnd(11)}${openCommand(tool, ports)}`)
    .join("");
}

const passes = ({ address = "0.0.0.0" }: PublishedPort, { families }: InputFilter): boolean =>
  address === "::" || families.includes(familyOf(address));

function findingsOf(
  code: PortFinding["code"],
  { tool, chain }: InputFilter,
  list: readonly PublishedPort[],
): PortFinding[] {
  return Array.from(
    Map.groupBy(list, ({ owner }) => owner),
    ([owner, owned]) => {
      const ports = [...new Set(owned.map(({ port }) => port))].sort((a, b) => a - b);
      return {
        code,
        subject: `TCP ${ports.length > 1 ? "ports" : "port"} ${ports.join(", ")} of ${owner}`,
        firewall: tool.name === "ufw" || tool.name === "firewalld" ? tool.name : chain,
        remedy: openCommand(tool, ports),
      };
    },
  );
}

/** A port that a rule names has no finding, because the firewall's owner has decided about it. */
export function findBlockedPorts({
  filters,
  published,
  opened = [],
}: FirewallFacts): PortFinding[] {
  const findings = filters.flatMap((filter) => {
    const closing = opened.filter((each) => passes(each, filter));
    const blocked = published.filter(
      (each) =>
        passes(each, filter) &&
        !closing.some(({ port }) => port === each.port) &&
        !filter.namedPorts.some(([first, last]) => first <= each.port && each.port <= last),
    );
    return [
      ...findingsOf("PortWillClose", filter, closing),
      ...findingsOf("PortBlocked", filter, blocked),
    ];
  });
  // ufw has a chain for each IP family.
  return [...new Map(findings.map((finding) => [finding.remedy, finding])).values()];
}

/** @param program the iptables that has printed the listing, if nft has not */
export function toolOf(
  chain: string,
  listing: string,
  program?: string,
  uplink = "",
): FirewallTool {
  if (chain.startsWith("inet firewalld ")) {
    // The chains of policies come before that of the zone.
    const zones = listing.matchAll(/iifname "(.+)" \w+ filter_IN_(?!policy_)(\S+)$/gm);
    return { name: "firewalld", zone: zones.find(([, link]) => link === uplink)?.[2] };
  }
  if (/\bufw6?-user-input\b/.test(listing)) return { name: "ufw" };
  return program ? { name: "iptables", program } : { name: "nftables", chain };
}

/**
 * The ranges of TCP destination ports in the rules that a chain leads to.
 * @param listing the output of `nft list table`, or of `iptables -S`
 */
export function namedPorts(listing: string, chain: string): InputFilter["namedPorts"] {
  const blocks = new Map<string, string>();
  for (const [, kind, name, body] of listing.matchAll(/^\t(chain|set|map) (\S+) \{$(.*?)^\t\}/gms))
    blocks.set(kind === "chain" ? name! : `@${name}`, body!);
  for (const [rule, name] of listing.matchAll(/^-A (\S+) .*/gm))
    blocks.set(name!, `${blocks.get(name!) ?? ""}\n${rule}`);
  const reached = new Set([chain]);
  const lists: string[] = [];
  for (const name of reached)
    for (const rule of blocks.get(name)?.split("\n") ?? []) {
      for (const [, next] of rule.matchAll(/(?:jump|goto|-[jg]) ([^\s,]+)/g)) reached.add(next!);
      if (/\budp\b/.test(rule) && !/\btcp\b/.test(rule)) continue;
      const list = /dports? (?:vmap |\. [^{@]+)?(\{[^}]*\}|\S+)/.exec(rule)?.[1] ?? "";
      lists.push(/elements = (\{[^}]*\})/.exec(blocks.get(list) ?? "")?.[1] ?? list);
    }
  return lists
    .flatMap((list) => list.split(/[\s,{}]+/))
    .flatMap((word) => {
      const [, first, last = first] = /^(\d+)(?:[-:](\d+))?$/.exec(word) ?? [];
      return first ? [[Number(first), Number(last)] as const] : [];
    });
}
