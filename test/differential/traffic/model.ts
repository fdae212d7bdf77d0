// The Services of the traffic comparison, and the seeded changes that a user makes to them.
import type * as core from "../../../src/api/gen/core/v1.ts";
import type * as discovery from "../../../src/api/gen/discovery/v1.ts";
import type { Family } from "../../../src/api/rules/ip.ts";

export const NODE = "n1";
export const BACKEND_PORT = 8080;
/** The first two are on the node, and every other one is in its zone. */
export const backends = ["a", "b", "c", "d"] as const;
export type Backend = (typeof backends)[number];

export const isBackend = (outcome: string): boolean =>
  (backends as readonly string[]).includes(outcome);

const prefixes = {
  backend: { IPv4: "10.99.0.", IPv6: "fd99::" },
  pod: { IPv4: "10.99.1.", IPv6: "fd99:0:0:1::" },
  outside: { IPv4: "10.98.0.", IPv6: "fd98::" },
  service: { IPv4: "10.96.1.", IPv6: "fd96::1" },
  external: { IPv4: "203.0.113.", IPv6: "2001:db8:1::" },
} as const;

/** The node has the address 1 in the first three networks. */
export const addressIn = (network: keyof typeof prefixes, family: Family, n: number): string =>
  `${prefixes[network][family]}${n}`;

export const backendAddress = (backend: Backend, family: Family): string =>
  addressIn("backend", family, 10 + backends.indexOf(backend));

const conditions = {
  ready: { ready: true, serving: true, terminating: false },
  terminating: { ready: false, serving: true, terminating: true },
  unready: { ready: false, serving: false, terminating: false },
} as const;

export interface ServiceState {
  /** From 10 to 99. It decides the name, addresses and node ports. */
  id: number;
  /** Replaces the name. */
  name?: string;
  family: Family;
  exists: boolean;
  port: number;
  hasExternalIP: boolean;
  isInternalLocal: boolean;
  isExternalLocal: boolean;
  hasHints: boolean;
  /** The timeout of session affinity in seconds, or 0. */
  affinity: number;
  endpoints: Record<Backend, keyof typeof conditions | "gone">;
}

export const newService = (id: number, family: Family): ServiceState => ({
  id,
  family,
  exists: true,
  port: 80,
  hasExternalIP: true,
  isInternalLocal: false,
  isExternalLocal: false,
  hasHints: false,
  affinity: 0,
  endpoints: { a: "ready", b: "ready", c: "ready", d: "ready" },
});

export const nameOf = ({ id, name }: ServiceState): string => name ?? `s${id}`;
export const clusterIpOf = ({ id, family }: ServiceState): string =>
  addressIn("service", family, id);
export const nodePortOf = ({ id }: ServiceState): number => 30_000 + id;
export const healthPortOf = ({ id }: ServiceState): number => 31_000 + id;

export const hasServingEndpoint = ({ endpoints }: ServiceState): boolean =>
  Object.values(endpoints).some((state) => state === "ready" || state === "terminating");

const portsAt = (port: number) =>
  (["TCP", "UDP"] as const).map((protocol) => ({ name: protocol.toLowerCase(), protocol, port }));

export function serviceOf(s: ServiceState): core.Service {
  return {
    metadata: { name: nameOf(s) },
    spec: {
      type: "LoadBalancer",
      clusterIP: clusterIpOf(s),
      ipFamilies: [s.family],
      externalIPs: s.hasExternalIP ? [addressIn("external", s.family, s.id)] : [],
      ports: portsAt(s.port).map((port) => ({ ...port, nodePort: nodePortOf(s) })),
      internalTrafficPolicy: s.isInternalLocal ? "Local" : "Cluster",
      externalTrafficPolicy: s.isExternalLocal ? "Local" : "Cluster",
      ...(s.isExternalLocal && { healthCheckNodePort: healthPortOf(s) }),
      sessionAffinity: s.affinity ? "ClientIP" : "None",
      ...(s.affinity > 0 && {
        sessionAffinityConfig: { clientIP: { timeoutSeconds: s.affinity } },
      }),
    },
  };
}

export function sliceOf(s: ServiceState): discovery.EndpointSlice {
  const endpoints = backends.flatMap((backend, i) => {
    const state = s.endpoints[backend];
    if (state === "gone") return [];
    return {
      addresses: [backendAddress(backend, s.family)],
      nodeName: i < 2 ? NODE : "n2",
      conditions: conditions[state],
      ...(s.hasHints && { hints: { forZones: [{ name: i % 2 ? "far" : "near" }] } }),
    };
  });
  return {
    metadata: { name: nameOf(s), labels: { "kubernetes.io/service-name": nameOf(s) } },
    addressType: s.family,
    ports: portsAt(BACKEND_PORT),
    endpoints,
  };
}

export type Pick = <T>(choices: readonly T[]) => T;
type Move = (s: ServiceState, pick: Pick) => Partial<ServiceState>;

const changeEndpoint: Move = ({ endpoints }, pick) => ({
  endpoints: {
    ...endpoints,
    [pick(backends)]: pick(["ready", "ready", "terminating", "terminating", "unready", "gone"]),
  },
});

const changeAffinity: Move = ({ affinity }, pick) => ({
  affinity: pick([600, 3600, 10_800, 86_400, 0].filter((seconds) => seconds !== affinity)),
});

const moves: readonly Move[] = [
  ...Array<Move>(5).fill(changeEndpoint),
  ...Array<Move>(3).fill(changeAffinity),
  (s) => ({ isInternalLocal: !s.isInternalLocal }),
  (s) => ({ isExternalLocal: !s.isExternalLocal }),
  (s) => ({ hasHints: !s.hasHints }),
  (s) => ({ hasExternalIP: !s.hasExternalIP }),
  (s) => ({ port: s.port + 1 }),
  () => ({ exists: false }),
];

/** A deleted Service comes back with its defaults. */
export const nextChange = (s: ServiceState, pick: Pick): Partial<ServiceState> =>
  s.exists ? pick(moves)(s, pick) : newService(s.id, s.family);
