// A reference model of Kubernetes NetworkPolicy, written from its documentation. It shares only
// types with the implementation.
import type * as metaV1 from "../../../api/gen/meta/v1.ts";
import type * as networkingV1 from "../../../api/gen/networking/v1.ts";

export interface ModelPod {
  namespace: string;
  name: string;
  labels: Record<string, string>;
  ip: string;
  node: string;
  /** Maps each named port to its protocol and number, such as "TCP/80". */
  ports: Record<string, string>;
}

export interface ConnectionAttempt {
  /** A pod, or an external address. */
  from: ModelPod | string;
  to: ModelPod | string;
  protocol: "TCP" | "UDP" | "SCTP";
  port: number;
}

export interface World {
  namespaces: Record<string, Record<string, string>>;
  policies: readonly networkingV1.NetworkPolicy[];
}

function selects(selector: metaV1.LabelSelector, labels: Record<string, string>): boolean {
  for (const [key, value] of Object.entries(selector.matchLabels ?? {}))
    if (labels[key] !== value) return false;
  for (const { key, operator, values = [] } of selector.matchExpressions ?? []) {
    const value = labels[key];
    const meets = {
      In: value !== undefined && values.includes(value),
      NotIn: value === undefined || !values.includes(value),
      Exists: value !== undefined,
      DoesNotExist: value === undefined,
    }[operator as "In"];
    if (!meets) return false;
  }
  return true;
}

const number = (ip: string) => ip.split(".").reduce((n, part) => n * 256 + Number(part), 0);
function inCidr(ip: string, cidr: string): boolean {
  const [base, bits] = cidr.split("/");
  const size = 2 ** (32 - Number(bits));
  return Math.floor(number(ip) / size) === Math.floor(number(base!) / size);
}

function peerMatches(
  peer: networkingV1.NetworkPolicyPeer,
  endpoint: ModelPod | string,
  policyNamespace: string,
  world: World,
): boolean {
  if (peer.ipBlock) {
    const ip = typeof endpoint === "string" ? endpoint : endpoint.ip;
    return inCidr(ip, peer.ipBlock.cidr) && !peer.ipBlock.except?.some((e) => inCidr(ip, e));
  }
  if (typeof endpoint === "string") return false;
  const inNamespace = peer.namespaceSelector
    ? selects(peer.namespaceSelector, world.namespaces[endpoint.namespace]!)
    : endpoint.namespace === policyNamespace;
  return inNamespace && selects(peer.podSelector ?? {}, endpoint.labels);
}

function portMatches(
  port: networkingV1.NetworkPolicyPort,
  { to, protocol, port: actual }: ConnectionAttempt,
): boolean {
  if ((port.protocol ?? "TCP") !== protocol) return false;
  if (port.port === undefined) return true;
  if (typeof port.port === "string")
    return typeof to !== "string" && to.ports[port.port] === `${protocol}/${actual}`;
  return port.port <= actual && actual <= (port.endPort ?? port.port);
}

function allows(
  direction: "ingress" | "egress",
  attempt: ConnectionAttempt,
  world: World,
): boolean {
  const [self, other] =
    direction === "ingress" ? [attempt.to, attempt.from] : [attempt.from, attempt.to];
  if (typeof self === "string") return true;
  const type = direction === "ingress" ? "Ingress" : "Egress";
  const applicable = world.policies.filter(
    ({ metadata, spec }) =>
      metadata.namespace === self.namespace &&
      selects(spec.podSelector ?? {}, self.labels) &&
      spec.policyTypes!.includes(type),
  );
  if (applicable.length === 0) return true;
  return applicable.some(({ metadata, spec }) =>
    (spec[direction] ?? []).some((rule) => {
      const peers =
        ("from" in rule
          ? rule.from
          : "to" in rule
            ? (rule as networkingV1.NetworkPolicyEgressRule).to
            : undefined) ?? [];
      const ports = rule.ports ?? [];
      return (
        (peers.length === 0 ||
          peers.some((p) => peerMatches(p, other, metadata.namespace!, world))) &&
        (ports.length === 0 || ports.some((p) => portMatches(p, attempt)))
      );
    }),
  );
}

/** Both ends must allow a connection. A pod can always reach itself. */
export const mayConnect = (attempt: ConnectionAttempt, world: World): boolean =>
  attempt.from === attempt.to ||
  (allows("egress", attempt, world) && allows("ingress", attempt, world));
