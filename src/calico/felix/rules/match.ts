// Renders a policy rule's match criteria as nftables rules.

import type { Selector } from "../../../api/rules/calico-selector.ts";
import { protocols } from "../../../api/rules/calico-values.ts";
import type { Family } from "../../../api/rules/ip.ts";
import {
  type EntityMatch,
  type IcmpMatch,
  KUBERNETES,
  ORCHESTRATOR,
  protocolsWithPorts,
  type Rule,
  SERVICE,
} from "../model/types.ts";
import { addressSet, networkSet, portSet } from "./names.ts";
import { mergeRanges, networkText, oneOf, rangeText, withoutNestedNetworks } from "./networks.ts";

/** A disjunction of conjunctions of nftables matches. An empty list never matches. */
type Alternatives = readonly (readonly string[])[];

const always: Alternatives = [[]];
const matchesNothing: Alternatives = [];

/**
 * The logical AND of two lists of alternatives: each alternative of `a` combined with each
 * alternative of `b`.
 */
const crossProduct = (a: Alternatives, b: Alternatives): Alternatives =>
  a.flatMap((x) => b.map((y) => [...x, ...y]));

const keywords = {
  IPv4: { ip: "ip", icmp: "icmp", other: "icmpv6" },
  IPv6: { ip: "ip6", icmp: "icmpv6", other: "icmp" },
} as const;

/** Whether a selector can match network sets. */
export const selectsNetworks = (selector: Selector): boolean =>
  !(
    selector.op === "in" &&
    selector.key === ORCHESTRATOR &&
    selector.values.every((v) => v === KUBERNETES)
  ) &&
  !(selector.op === "in" && selector.key === SERVICE) &&
  !(selector.op === "and" && selector.terms.some((t) => !selectsNetworks(t)));

const matchesAnyAddress = (net: { prefix: number }) => net.prefix === 0;

function netMatches(
  { nets, notNets = [] }: EntityMatch,
  family: Family,
  address: string,
): Alternatives {
  const included = nets && withoutNestedNetworks(nets, family);
  const excluded = withoutNestedNetworks(notNets, family);
  if (included?.length === 0 || excluded.some(matchesAnyAddress)) return matchesNothing;
  return [
    [
      ...(included && !included.some(matchesAnyAddress)
        ? [`${address} ${oneOf(included.map(networkText))}`]
        : []),
      ...(excluded.length > 0 ? [`${address} != ${oneOf(excluded.map(networkText))}`] : []),
    ],
  ];
}

function notSelectorMatches({ notSelector }: EntityMatch, address: string): Alternatives {
  if (!notSelector) return always;
  const negated = [
    addressSet(notSelector),
    ...(selectsNetworks(notSelector) ? [networkSet(notSelector)] : []),
  ];
  return [negated.map((set) => `${address} != @${set}`)];
}

/**
 * Named ports resolve against the selected endpoints. A network set has no named ports, even if it
 * contains a pod's address.
 */
function selectorAndPortMatches(entity: EntityMatch, address: string, port: string): Alternatives {
  const { selector, ports, notPorts = [] } = entity;
  const all = portMatches(entity, address, port);
  if (!selector) return all;
  const endpoints = crossProduct([[`${address} @${addressSet(selector)}`]], all);
  if (!selectsNetworks(selector)) return endpoints;
  const numbers = (list: typeof notPorts) => list.filter((p) => typeof p !== "string");
  const noEndpoint = notPorts.some((p) => typeof p === "string")
    ? [`${address} != @${addressSet(selector)}`]
    : [];
  const numbered = portMatches(
    { ...(ports ? { ports: numbers(ports) } : {}), notPorts: numbers(notPorts) },
    address,
    port,
  );
  return [
    ...endpoints,
    ...crossProduct([[`${address} @${networkSet(selector)}`, ...noEndpoint]], numbered),
  ];
}

function portMatches(
  { ports, notPorts = [] }: EntityMatch,
  address: string,
  port: string,
): Alternatives {
  const parts = (all: NonNullable<EntityMatch["ports"]>) => ({
    numbers: mergeRanges(all.filter((p) => typeof p !== "string")).map(rangeText),
    names: all.filter((p) => typeof p === "string"),
  });
  const named = `${address} . meta l4proto . ${port}`;
  let alternatives = always;
  if (ports) {
    const { numbers, names } = parts(ports);
    alternatives = [
      ...(numbers.length > 0 ? [[`${port} ${oneOf(numbers)}`]] : []),
      ...names.map((n) => [`${named} @${portSet(n)}`]),
    ];
  }
  const negated = parts(notPorts);
  return crossProduct(alternatives, [
    [
      ...(negated.numbers.length > 0 ? [`${port} != ${oneOf(negated.numbers)}`] : []),
      ...negated.names.map((n) => `${named} != @${portSet(n)}`),
    ],
  ]);
}

const hasPorts = (entity: EntityMatch | undefined) =>
  entity?.ports !== undefined || (entity?.notPorts?.length ?? 0) > 0;

function protocolMatches(rule: Rule, family: Family): Alternatives {
  const { icmp, other } = keywords[family];
  // ICMP never matches IPv6 packets, and ICMPv6 never matches IPv4.
  if (rule.protocol === protocols[other]) return matchesNothing;
  const needsPorts = hasPorts(rule.source) || hasPorts(rule.destination);
  const matches: string[] = [];
  if (rule.protocol !== undefined) matches.push(`meta l4proto ${rule.protocol}`);
  else if (needsPorts) matches.push(`meta l4proto ${oneOf(protocolsWithPorts.map(String))}`);
  if (rule.notProtocol !== undefined) matches.push(`meta l4proto != ${rule.notProtocol}`);
  const icmpMatches = ({ type, code }: IcmpMatch) => [
    ...(type === undefined ? [] : [`${icmp} type ${type}`]),
    ...(code === undefined ? [] : [`${icmp} code ${code}`]),
  ];
  if (rule.icmp) matches.push(...icmpMatches(rule.icmp));
  const number = protocols[icmp]!;
  const canBeIcmp = rule.protocol === undefined ? !needsPorts : rule.protocol === number;
  // nft refuses a match of ICMP's fields beside another protocol.
  if (rule.notIcmp?.type === undefined || !canBeIcmp) return [matches];
  const { type, code } = rule.notIcmp;
  return crossProduct(
    [matches],
    [
      ...(rule.protocol === number ? [] : [[`meta l4proto != ${number}`]]),
      [`${icmp} type != ${type}`],
      ...(code === undefined ? [] : [[`${icmp} type ${type}`, `${icmp} code != ${code}`]]),
    ],
  );
}

/** Returns one line per alternative, or none if the rule cannot match in this family. */
export function matchLines(rule: Rule, family: Family): string[] {
  if (rule.family && rule.family !== family) return [];
  let alternatives = protocolMatches(rule, family);
  for (const [end, entity] of [
    ["s", rule.source],
    ["d", rule.destination],
  ] as const) {
    if (!entity) continue;
    const address = `${keywords[family].ip} ${end}addr`;
    alternatives = crossProduct(alternatives, netMatches(entity, family, address));
    alternatives = crossProduct(alternatives, notSelectorMatches(entity, address));
    alternatives = crossProduct(
      alternatives,
      selectorAndPortMatches(entity, address, `th ${end}port`),
    );
  }
  return alternatives.map((matches) => matches.join(" "));
}
