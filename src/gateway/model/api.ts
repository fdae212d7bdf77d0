// The kinds of Gateway API's standard channel that are implemented, as the API server stores
// them: with the defaults of their CRDs filled in.
import type * as meta from "../../api/gen/meta/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { collection } from "../../client/resources.ts";

export const GROUP = "gateway.networking.k8s.io";

export interface Condition {
  type: string;
  status: "True" | "False" | "Unknown";
  reason: string;
  message: string;
  observedGeneration?: number | undefined;
  lastTransitionTime: string;
}

export interface GatewayClass extends KubeObject {
  spec: { controllerName: string; parametersRef?: object };
  status?: { conditions?: Condition[]; supportedFeatures?: { name: string }[] };
}

export interface ObjectRef {
  group: string;
  kind: string;
  name: string;
  namespace?: string;
}

export interface RouteKind {
  group: string;
  kind: string;
}

export interface ListenerSpec {
  name: string;
  hostname?: string;
  port: number;
  protocol: string;
  tls?: { certificateRefs?: ObjectRef[] };
  allowedRoutes?: {
    namespaces?: { from?: string; selector?: meta.LabelSelector };
    kinds?: RouteKind[];
  };
}

export interface ListenerStatus {
  name: string;
  supportedKinds: RouteKind[];
  attachedRoutes: number;
  conditions: Condition[];
}

export interface Gateway extends KubeObject {
  spec: {
    gatewayClassName: string;
    listeners: ListenerSpec[];
    addresses?: { type: string; value?: string }[];
    infrastructure?: {
      labels?: Record<string, string>;
      annotations?: Record<string, string>;
      parametersRef?: object;
    };
    tls?: { backend?: object; frontend?: object };
  };
  status?: {
    addresses?: { type: string; value: string }[];
    conditions?: Condition[];
    listeners?: ListenerStatus[];
  };
}

export interface ParentRef extends ObjectRef {
  sectionName?: string;
  port?: number;
}

export interface ParentStatus {
  parentRef: ParentRef;
  controllerName: string;
  conditions: Condition[];
}

export interface NameMatch {
  type: string;
  name: string;
  value: string;
}

export interface HttpMatch {
  path?: { type: string; value: string };
  method?: string;
  headers?: NameMatch[];
  queryParams?: NameMatch[];
}

export interface GrpcMatch {
  method?: { type: string; service?: string; method?: string };
  headers?: NameMatch[];
}

export interface HeaderModifier {
  set?: { name: string; value: string }[];
  add?: { name: string; value: string }[];
  remove?: string[];
}

export interface PathModifier {
  replaceFullPath?: string;
  replacePrefixMatch?: string;
}

export interface Redirect {
  scheme?: string;
  hostname?: string;
  port?: number;
  path?: PathModifier;
  statusCode: number;
}

export interface Cors {
  allowOrigins?: string[];
  allowCredentials?: boolean;
  allowMethods?: string[];
  allowHeaders?: string[];
  exposeHeaders?: string[];
  maxAge: number;
}

export interface ServiceRef extends ObjectRef {
  port?: number;
}

export interface Filter {
  type: string;
  requestHeaderModifier?: HeaderModifier;
  responseHeaderModifier?: HeaderModifier;
  requestMirror?: {
    backendRef: ServiceRef;
    percent?: number;
    fraction?: { numerator: number; denominator: number };
  };
  requestRedirect?: Redirect;
  urlRewrite?: { hostname?: string; path?: PathModifier };
  cors?: Cors;
  extensionRef?: ObjectRef;
}

export interface RouteRule<Match> {
  matches?: Match[];
  filters?: Filter[];
  backendRefs?: (ServiceRef & { weight: number; filters?: Filter[] })[];
  timeouts?: { request?: string; backendRequest?: string };
  retry?: { codes?: number[]; attempts?: number; backoff?: string };
  /** Only in the experimental channel. */
  sessionPersistence?: object;
}

export interface Route<Match = HttpMatch | GrpcMatch> extends KubeObject {
  spec: { parentRefs?: ParentRef[]; hostnames?: string[]; rules?: RouteRule<Match>[] };
  status?: { parents: ParentStatus[] };
}

export interface ReferenceGrant extends KubeObject {
  spec: { from: (RouteKind & { namespace: string })[]; to: (RouteKind & { name?: string })[] };
}

export const gatewayClasses = collection<GatewayClass>(
  GROUP,
  "v1",
  "gatewayclasses",
  "GatewayClass",
  "Cluster",
);
export const gateways = collection<Gateway>(GROUP, "v1", "gateways", "Gateway");
export const httpRoutes = collection<Route<HttpMatch>>(GROUP, "v1", "httproutes", "HTTPRoute");
export const grpcRoutes = collection<Route<GrpcMatch>>(GROUP, "v1", "grpcroutes", "GRPCRoute");
/** Uses v1beta1, which every Gateway API release serves. Only recent releases serve v1. */
export const referenceGrants = collection<ReferenceGrant>(
  GROUP,
  "v1beta1",
  "referencegrants",
  "ReferenceGrant",
);
