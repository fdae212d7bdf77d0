// A reference model of Calico's policies, written from their documentation. It shares no code with
// the implementation.
import type { CalicoPolicy } from "../convert/calico.ts";

/** A selector's text, and its meaning as a function. */
export interface Expression {
  text: string;
  matches(labels: Readonly<Record<string, string>>): boolean;
}

export interface ModelEntity {
  nets?: string[];
  notNets?: string[];
  selector?: Expression;
  notSelector?: Expression;
  /** "all()" selects all namespaces, and "global()" selects non-namespaced objects. */
  namespaceSelector?: Expression | "all()" | "global()";
  accounts?: { names?: string[]; selector?: Expression };
  /** 80, "80:90", or a name. */
  ports?: (number | string)[];
  notPorts?: (number | string)[];
}

export interface ModelRule {
  action: "Allow" | "Deny" | "Log" | "Pass";
  protocol?: string;
  notProtocol?: string;
  icmp?: { type: number; code?: number };
  notICMP?: { type: number; code?: number };
  source?: ModelEntity;
  destination?: ModelEntity;
}

export interface ModelPolicy {
  name: string;
  /** Absent for a GlobalNetworkPolicy. */
  namespace?: string;
  tier: string;
  order?: number;
  selector: Expression;
  accountSelector?: Expression;
  stage?: "doNotTrack" | "preDNAT" | "applyOnForward";
  ingress?: ModelRule[];
  egress?: ModelRule[];
}

export interface ModelTier {
  name: string;
  order: number;
  defaultAction: "Deny" | "Pass";
}

/** A pod, a host endpoint, or a network set. */
export interface ModelEndpoint {
  namespace?: string;
  labels: Record<string, string>;
  account?: string;
  nets: string[];
  /** Maps each named port to its protocol and number, such as "TCP/80". */
  ports?: Record<string, string>;
  /** Set for a host endpoint. */
  interfaceName?: string;
  /** Whether the endpoint has the default-allow profile. */
  open?: boolean;
}

export interface CalicoWorld {
  namespaces: Record<string, Record<string, string>>;
  accounts: Record<string, Record<string, string>>;
  endpoints: readonly ModelEndpoint[];
  tiers: readonly ModelTier[];
  policies: readonly ModelPolicy[];
}

export interface ModelPacket {
  source: string;
  destination: string;
  protocol: string;
  sourcePort?: number;
  destinationPort?: number;
  icmp?: { type: number; code: number };
}

const number = (ip: string) => ip.split(".").reduce((n, part) => n * 256 + Number(part), 0);
function inNet(ip: string, net: string): boolean {
  const [base, bits = "32"] = net.split("/");
  const size = 2 ** (32 - Number(bits));
  return Math.floor(number(ip) / size) === Math.floor(number(base!) / size);
}

function isSelected(
  entity: ModelEntity,
  end: ModelEndpoint,
  policyNamespace: string | undefined,
  world: CalicoWorld,
): boolean {
  const { namespaceSelector: namespaces, accounts, selector } = entity;
  const inNamespace =
    namespaces === "all()"
      ? end.namespace !== undefined
      : namespaces === "global()"
        ? end.namespace === undefined
        : namespaces
          ? namespaces.matches(world.namespaces[end.namespace ?? ""] ?? {})
          : policyNamespace === undefined || end.namespace === policyNamespace;
  const hasAccount =
    !accounts ||
    ((!accounts.names || accounts.names.includes(end.account ?? "")) &&
      (!accounts.selector || accounts.selector.matches(world.accounts[end.account ?? ""] ?? {})));
  return inNamespace && hasAccount && (!selector || selector.matches(end.labels));
}

function portMatches(
  wanted: number | string,
  port: number | undefined,
  protocol: string,
  endpoints: readonly ModelEndpoint[],
): boolean {
  if (port === undefined) return false;
  const [first, last = first] = String(wanted).split(":");
  if (/^\d+$/.test(first!)) return Number(first) <= port && port <= Number(last);
  return endpoints.some((end) => end.ports?.[wanted] === `${protocol}/${port}`);
}

function entityMatches(
  entity: ModelEntity | undefined,
  ip: string,
  port: number | undefined,
  protocol: string,
  policyNamespace: string | undefined,
  world: CalicoWorld,
): boolean {
  if (!entity) return true;
  const endpoints = world.endpoints.filter(({ nets }) => nets.some((net) => inNet(ip, net)));
  const { nets, notNets, selector, notSelector, namespaceSelector, accounts, ports, notPorts } =
    entity;
  const hasSelector =
    selector ??
    namespaceSelector ??
    accounts ??
    (policyNamespace === undefined ? undefined : notSelector);
  const selected = hasSelector
    ? endpoints.filter(
        (end) =>
          isSelected(entity, end, policyNamespace, world) && !notSelector?.matches(end.labels),
      )
    : endpoints;
  return (
    (!nets || nets.some((net) => inNet(ip, net))) &&
    !notNets?.some((net) => inNet(ip, net)) &&
    (!hasSelector || selected.length > 0) &&
    !(!hasSelector && notSelector && endpoints.some((end) => notSelector.matches(end.labels))) &&
    (!ports || ports.some((wanted) => portMatches(wanted, port, protocol, selected))) &&
    !notPorts?.some((wanted) => portMatches(wanted, port, protocol, selected))
  );
}

function ruleMatches(
  rule: ModelRule,
  packet: ModelPacket,
  policyNamespace: string | undefined,
  world: CalicoWorld,
): boolean {
  const isIcmp = (wanted: { type: number; code?: number }) =>
    packet.icmp?.type === wanted.type &&
    (wanted.code === undefined || packet.icmp.code === wanted.code);
  return (
    (rule.protocol === undefined || rule.protocol === packet.protocol) &&
    rule.notProtocol !== packet.protocol &&
    (!rule.icmp || isIcmp(rule.icmp)) &&
    !(rule.notICMP && isIcmp(rule.notICMP)) &&
    entityMatches(
      rule.source,
      packet.source,
      packet.sourcePort,
      packet.protocol,
      policyNamespace,
      world,
    ) &&
    entityMatches(
      rule.destination,
      packet.destination,
      packet.destinationPort,
      packet.protocol,
      policyNamespace,
      world,
    )
  );
}

/** Whether a policy selects an endpoint. */
const appliesTo = (
  { namespace, selector, accountSelector }: ModelPolicy,
  end: ModelEndpoint,
  { accounts }: CalicoWorld,
) =>
  (namespace === undefined || namespace === end.namespace) &&
  selector.matches(end.labels) &&
  (!accountSelector || accountSelector.matches(accounts[end.account ?? ""] ?? {}));

const inOrder = <T extends { name: string; order?: number }>(all: readonly T[]): T[] =>
  all.toSorted(
    (a, b) =>
      (a.order ?? Number.MAX_VALUE) - (b.order ?? Number.MAX_VALUE) || (a.name < b.name ? -1 : 1),
  );

/**
 * Evaluates the endpoint's policies for which `isIncluded` is true. Returns undefined if none
 * decides.
 */
export function decide(
  direction: "ingress" | "egress",
  end: ModelEndpoint,
  packet: ModelPacket,
  world: CalicoWorld,
  isIncluded: (policy: ModelPolicy) => boolean,
): "Allow" | "Deny" | undefined {
  next: for (const tier of inOrder(world.tiers)) {
    const applicable = inOrder(
      world.policies.filter(
        (p) => p.tier === tier.name && p[direction] && isIncluded(p) && appliesTo(p, end, world),
      ),
    );
    for (const policy of applicable)
      for (const rule of policy[direction]!) {
        if (rule.action === "Log" || !ruleMatches(rule, packet, policy.namespace, world)) continue;
        if (rule.action === "Pass") continue next;
        return rule.action;
      }
    if (applicable.length > 0 && tier.defaultAction === "Deny") return "Deny";
  }
  return undefined;
}

export interface ModelHost {
  world: CalicoWorld;
  end: ModelEndpoint;
  /** The inbound and outbound failsafe ports, such as "TCP/22". */
  failsafeIn: readonly string[];
  failsafeOut: readonly string[];
}

/** Whether a host endpoint allows a local or forwarded packet. */
export function hostAllows(
  { world, end, ...failsafe }: ModelHost,
  packet: ModelPacket,
  path: "in" | "out" | "forward",
): boolean {
  const direction = path === "out" ? "egress" : "ingress";
  const evaluate = (
    tiers: readonly ModelTier[],
    isIncluded: (stage: ModelPolicy["stage"]) => boolean,
  ) => decide(direction, end, packet, { ...world, tiers }, ({ stage }) => isIncluded(stage));
  // Untracked and pre-DNAT policies have no default deny.
  const passing = world.tiers.map((tier): ModelTier => ({ ...tier, defaultAction: "Pass" }));
  const isFailsafe = (path === "out" ? failsafe.failsafeOut : failsafe.failsafeIn).includes(
    `${packet.protocol}/${packet.destinationPort}`,
  );
  if (!isFailsafe) {
    const untracked = evaluate(passing, (stage) => stage === "doNotTrack");
    if (untracked) return untracked === "Allow";
    const preDnat = path !== "out" && evaluate(passing, (stage) => stage === "preDNAT");
    if (preDnat) return preDnat === "Allow";
  }
  if (path === "forward")
    return evaluate(world.tiers, (stage) => stage === "applyOnForward") !== "Deny";
  const last = isFailsafe
    ? "Allow"
    : evaluate(world.tiers, (stage) => stage === undefined || stage === "applyOnForward");
  return last ? last === "Allow" : end.open === true;
}

const textOf = (expression: Expression | string | undefined) =>
  typeof expression === "object" ? expression.text : expression;
const omitUndefined = <T extends object>(fields: T): T =>
  Object.fromEntries(Object.entries(fields).filter(([, v]) => v !== undefined)) as T;

const entityOf = (entity: ModelEntity | undefined) =>
  entity &&
  omitUndefined({
    nets: entity.nets,
    notNets: entity.notNets,
    ports: entity.ports,
    notPorts: entity.notPorts,
    selector: textOf(entity.selector),
    notSelector: textOf(entity.notSelector),
    namespaceSelector: textOf(entity.namespaceSelector),
    serviceAccounts:
      entity.accounts &&
      omitUndefined({ names: entity.accounts.names, selector: textOf(entity.accounts.selector) }),
  });

/** Converts a model policy to the resource that a user would write. */
export function resourceOf({ name, namespace, stage, ...plan }: ModelPolicy): CalicoPolicy {
  const rules = (all: ModelRule[] | undefined) =>
    all?.map(({ source, destination, ...rest }) =>
      omitUndefined({ ...rest, source: entityOf(source), destination: entityOf(destination) }),
    );
  const spec = omitUndefined({
    tier: plan.tier,
    order: plan.order,
    selector: plan.selector.text,
    serviceAccountSelector: textOf(plan.accountSelector),
    ...(stage ? { applyOnForward: true, [stage]: true } : {}),
    types: [...(plan.ingress ? ["Ingress"] : []), ...(plan.egress ? ["Egress"] : [])],
    ingress: rules(plan.ingress),
    egress: rules(plan.egress),
  });
  return { metadata: { name, ...(namespace ? { namespace } : {}) }, spec } as CalicoPolicy;
}
