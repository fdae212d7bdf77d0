// Finds the values in Calico's resources that its components cannot use. A CRD's schema cannot, and
// upstream leaves this to its own API server and client (libcalico-go's validator).
import type { KubeObject } from "../object.ts";
import type { FieldError } from "../status.ts";
import { all } from "./calico-selector.ts";
import { parseSelector } from "./calico-selector-text.ts";
import { network, portMatch, protocolOf } from "./calico-values.ts";
import { type Network, parseAddress } from "./ip.ts";

/** Throws if the text is invalid. */
type Parser = (text: string) => unknown;

function address(text: string): void {
  if (!parseAddress(text)) throw new RangeError("must be an IP address");
}

/** By the name of a field, at any depth. */
const parsers: ReadonlyMap<string, Parser> = new Map(
  Object.entries<Parser>({
    selector: parseSelector,
    notSelector: parseSelector,
    serviceAccountSelector: parseSelector,
    namespaceSelector: (text) => parseSelector(text, { global: all }),
    net: network,
    nets: network,
    notNets: network,
    externalNodesList: network,
    expectedIPs: address,
    ports: portMatch,
    notPorts: portMatch,
    protocol: protocolOf,
    notProtocol: protocolOf,
  }),
);

const CHECKED_KINDS =
  /^((Staged)?(Global)?Network(Policy|Set)|Profile|HostEndpoint|FelixConfiguration)$/;

/** A CRD's format `cidr` allows leading zeros, and one such object would stop BGP and IPAM. */
const cidrParsers: ReadonlyMap<string, Parser> = new Map([
  ["cidr", network],
  ["reservedCIDRs", network],
]);
const KINDS_WITH_CIDRS =
  /^(IPPool|IPReservation|IPAMBlock|BlockAffinity|BGP(Configuration|Filter))$/;

/** Maps whose keys the user chooses. */
const freeFormFields = ["metadata", "labelsToApply"];

const invalidValue = (field: string, value: unknown, detail: string): FieldError => ({
  reason: "FieldValueInvalid",
  field,
  message: `Invalid value: ${JSON.stringify(value)}: ${detail}`,
});

interface Entity extends Partial<Record<"nets" | "notNets" | "ports" | "notPorts", unknown>> {
  services?: { namespace?: unknown };
}

interface Rule {
  action?: unknown;
  ipVersion?: unknown;
  protocol?: unknown;
  source?: Entity;
  destination?: Entity;
}

function* numericPortErrors(rule: Rule, path: string): Iterable<FieldError> {
  for (const side of ["source", "destination"] as const)
    for (const field of ["ports", "notPorts"] as const) {
      const ports = rule[side]?.[field];
      if (Array.isArray(ports) && ports.some((port) => /^[\d:]+$/.test(String(port))))
        yield invalidValue(
          `${path}.${side}.${field}`,
          ports,
          "rules with numeric port or port range must set protocol to TCP or UDP or SCTP",
        );
    }
}

function* rulesOf(object: KubeObject): Iterable<[rule: Rule, path: string]> {
  for (const direction of ["ingress", "egress"]) {
    const rules = (object as { spec?: Record<string, unknown> }).spec?.[direction];
    if (!Array.isArray(rules)) continue;
    for (const [i, rule] of (rules as (Rule | null)[]).entries())
      if (rule) yield [rule, `spec.${direction}[${i}]`];
  }
}

/** Only a named port has a protocol of its own. Checking each port would exceed CEL's cost limit. */
export function* missingProtocolErrors(object: KubeObject): Iterable<FieldError> {
  for (const [rule, path] of rulesOf(object))
    if (!rule.protocol) yield* numericPortErrors(rule, path);
}

const textsOf = (list: unknown): string[] => (Array.isArray(list) ? list.map(String) : []);

/**
 * Finds what makes a rule miss the traffic that it is meant for. Upstream rejects these in any rule,
 * but one that allows too little does no harm.
 */
function* ineffectiveRuleErrors(kind: string, rule: Rule, path: string): Iterable<FieldError> {
  if (kind.startsWith("Staged") || (rule.action !== "Deny" && rule.action !== "Pass")) return;
  const { protocol, source, destination } = rule;
  if (protocol === 0)
    yield invalidValue(`${path}.protocol`, 0, "protocol number invalid: omit it to match any");
  for (const [side, entity] of Object.entries({ source, destination })) {
    const { ports, services } = entity ?? {};
    if (textsOf(ports).join() === "0")
      yield invalidValue(`${path}.${side}.ports`, ports, "port number must be between 1 and 65535");
    if (kind === "GlobalNetworkPolicy" && services && !services.namespace)
      yield invalidValue(`${path}.${side}.services`, services, "must specify a namespace");
  }
}

/** Leaves out what is no CIDR, which has an error of its own. */
function networksIn(list: unknown): Network[] {
  return (Array.isArray(list) ? list : []).flatMap((text) => {
    try {
      return [network(String(text))];
    } catch {
      return [];
    }
  });
}

/**
 * Each list of CIDRs, `notNets` too, limits a rule to the IP versions that it names. Unlike upstream,
 * a list may name both, as long as one can match and `notNets` cancels none of `nets`.
 */
function* cidrErrors(rule: Rule, path: string): Iterable<FieldError> {
  const allowed = rule.ipVersion ? [`IPv${rule.ipVersion}`] : ["IPv4", "IPv6"];
  let families = allowed;
  let hasNets = false;
  for (const field of ["nets", "notNets"] as const)
    for (const side of ["source", "destination"] as const) {
      const list = rule[side]?.[field];
      const networks = networksIn(list);
      if (networks.length === 0) continue;
      const error = (detail: string) => invalidValue(`${path}.${side}.${field}`, list, detail);
      const isListed = (family: string): boolean => networks.some((net) => net.family === family);
      const isNegated = field === "notNets";
      if (isNegated && networks.some(({ prefix }) => prefix === 0))
        yield error(
          "catch-all CIDR in negation creates logical contradiction (matches no traffic)",
        );
      if (!allowed.some(isListed)) yield error("rule IP version doesn't match CIDR version");
      else if (isNegated && hasNets ? !families.every(isListed) : !families.some(isListed))
        yield error("rule contains both IPv4 and IPv6 CIDRs");
      else families = families.filter(isListed);
      hasNets ||= !isNegated;
    }
}

function* errorsIn(
  value: unknown,
  path: string,
  byField: typeof parsers,
  parse?: Parser,
): Iterable<FieldError> {
  if (value === undefined || value === null || value === "") return;
  if (Array.isArray(value)) {
    for (const [i, item] of value.entries()) yield* errorsIn(item, `${path}[${i}]`, byField, parse);
    return;
  }
  if (typeof value === "object") {
    yield* cidrErrors(value, path);
    for (const [name, inner] of Object.entries(value))
      if (!freeFormFields.includes(name))
        yield* errorsIn(inner, `${path}.${name}`, byField, byField.get(name));
    return;
  }
  try {
    parse?.(String(value));
  } catch (error) {
    yield invalidValue(path, value, (error as Error).message);
  }
}

/**
 * The object need not match its schema.
 * @param old the stored object. Its errors are left out, so that it can still be labeled or repaired
 *   step by step.
 */
export function calicoValueErrors(
  kind: string,
  object: KubeObject,
  old?: KubeObject,
): FieldError[] {
  const hasCidrs = KINDS_WITH_CIDRS.test(kind);
  if (!hasCidrs && !CHECKED_KINDS.test(kind)) return [];
  const errors = [
    ...errorsIn((object as { spec?: unknown }).spec, "spec", hasCidrs ? cidrParsers : parsers),
    ...missingProtocolErrors(object),
    ...[...rulesOf(object)].flatMap(([rule, path]) => [...ineffectiveRuleErrors(kind, rule, path)]),
  ];
  if (!old || errors.length === 0) return errors;
  const known = new Set(calicoValueErrors(kind, old).map(({ message }) => message));
  return errors.filter(({ message }) => !known.has(message));
}
