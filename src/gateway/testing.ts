// Objects for the gateway's tests, with the defaults that the API server would fill in.
import type * as core from "../api/gen/core/v1.ts";
import type * as discovery from "../api/gen/discovery/v1.ts";
import type * as networking from "../api/gen/networking/v1.ts";
import type { KubeObject } from "../api/object.ts";
import { keyOf } from "../client/resources.ts";
import { issueCertificate, type KeyPair } from "../platform/crypto/certificate.ts";
import type { Snapshot } from "./core/model.ts";
import { NGINX_PREFIX } from "./core/nginx-reader.ts";
import {
  type Gateway,
  GROUP,
  type GrpcMatch,
  type HttpMatch,
  type ListenerSpec,
  type ParentRef,
  type Route,
  type RouteRule,
} from "./model/api.ts";
import { CONTROLLER } from "./model/ownership.ts";

let created = 0;

/**
 * Each object is newer than the previous one.
 * @param key "name" in the default namespace, or "namespace/name"
 */
export function metadata(key: string): KubeObject["metadata"] {
  const [name, namespace = "default"] = key.split("/").reverse();
  return {
    namespace,
    name,
    uid: `uid-${++created}`,
    generation: 1,
    creationTimestamp: new Date(created * 1000).toISOString(),
  };
}

export const service = (
  key: string,
  port: Partial<core.ServicePort> = {},
  spec: core.ServiceSpec = {},
): core.Service => ({
  metadata: metadata(key),
  spec: { ports: [{ name: "http", port: 80, ...port }], ...spec },
});

/** One endpoint on this machine. */
export const slice = (
  port: number,
  conditions: discovery.EndpointConditions = { ready: true },
): discovery.EndpointSlice => ({
  metadata: {},
  addressType: "IPv4",
  ports: [{ name: "http", port }],
  endpoints: [{ addresses: ["127.0.0.1"], conditions }],
});

export const certificateFor = (host: string): KeyPair =>
  issueCertificate({
    commonName: host,
    hosts: [host],
    notBefore: new Date(Date.now() - 60_000),
    notAfter: new Date(Date.now() + 3_600_000),
  });

export const tlsSecret = (key: string, pair: KeyPair): core.Secret => ({
  metadata: metadata(key),
  data: { "tls.crt": btoa(pair.cert), "tls.key": btoa(pair.key) },
});

export const backend = (name: string): networking.IngressBackend => ({
  service: { name, port: { number: 80 } },
});

/** @param rules "HOST PATHTYPE PATH SERVICE", where "-" is every host */
export function ingress(
  key: string,
  rules: readonly string[],
  spec: networking.IngressSpec = {},
): networking.Ingress {
  const parsed = rules.map((rule) => {
    const [host, pathType, path, name] = rule.split(" ") as [string, string, string, string];
    return {
      ...(host !== "-" && { host }),
      http: { paths: [{ pathType, path, backend: backend(name) }] },
    } as networking.IngressRule;
  });
  return { metadata: metadata(key), spec: { rules: parsed, ...spec } };
}

/** Gives an Ingress the class nginx, or none, and annotations of ingress-nginx by their short names. */
export const withNginx = (
  { metadata: meta, spec }: networking.Ingress,
  annotations: Record<string, string> = {},
  hasClass = true,
): networking.Ingress => ({
  metadata: {
    ...meta,
    annotations: Object.fromEntries(
      Object.entries(annotations).map(([name, value]) => [NGINX_PREFIX + name, value]),
    ),
  },
  spec: { ...spec, ...(hasClass && { ingressClassName: "nginx" }) },
});

export const gateway = (
  key: string,
  listeners: readonly Partial<ListenerSpec>[] = [{}],
  spec: Partial<Gateway["spec"]> = {},
): Gateway => ({
  metadata: metadata(key),
  spec: {
    gatewayClassName: "kubun",
    listeners: listeners.map((given, i) => ({
      name: `l${i}`,
      port: 80,
      protocol: "HTTP",
      ...given,
    })),
    ...spec,
  },
});

export const parent = (name: string, more: Partial<ParentRef> = {}): ParentRef => ({
  group: GROUP,
  kind: "Gateway",
  name,
  ...more,
});

export const backendRef = (name: string, more: object = {}) => ({
  group: "",
  kind: "Service",
  name,
  port: 80,
  weight: 1,
  ...more,
});

/** Builds a route that is attached to the Gateway "gw", unless `spec` sets `parentRefs`. */
export const route = <M = HttpMatch & GrpcMatch>(
  key: string,
  rules: RouteRule<M>[],
  spec: Route<M>["spec"] = {},
): Route<M> => ({
  metadata: metadata(key),
  spec: { parentRefs: [parent("gw")], rules, ...spec },
});

type Listed = "services" | "secrets" | "endpointSlices";
export type Objects = Partial<Omit<Snapshot, Listed>> & {
  [K in Listed]?: NonNullable<ReturnType<Snapshot[K]["get"]>>[];
};

const byKey = <T extends KubeObject>(objects: readonly T[] = []) =>
  new Map(objects.map((object) => [keyOf(object), object]));

export const snapshot = (objects: Objects): Snapshot => ({
  now: "2026-01-01T00:00:00Z",
  ingressClasses: [{ metadata: { name: "kubun" }, spec: { controller: CONTROLLER } }],
  gatewayClasses: [{ metadata: { name: "kubun" }, spec: { controllerName: CONTROLLER } }],
  ingresses: [],
  gateways: [],
  httpRoutes: [],
  grpcRoutes: [],
  referenceGrants: [],
  namespaces: new Map(),
  serviceErrors: new Map(),
  ...objects,
  services: byKey(objects.services),
  secrets: byKey(objects.secrets),
  endpointSlices: byKey(objects.endpointSlices),
});
