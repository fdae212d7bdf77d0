// The input and output of the planner.
import type * as core from "../../api/gen/core/v1.ts";
import type * as discovery from "../../api/gen/discovery/v1.ts";
import type * as networking from "../../api/gen/networking/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { type Collection, keyOf } from "../../client/resources.ts";
import type {
  Gateway,
  GatewayClass,
  GrpcMatch,
  HttpMatch,
  ReferenceGrant,
  Route,
} from "../model/api.ts";
import type { Frontend } from "../model/table.ts";

/** Objects by "namespace/name". */
interface Lookup<T> {
  get(key: string): T | undefined;
}

export interface Snapshot {
  /** The current time, in RFC 3339 format. */
  readonly now: string;
  readonly ingressClasses: readonly networking.IngressClass[];
  readonly ingresses: readonly networking.Ingress[];
  readonly gatewayClasses: readonly GatewayClass[];
  readonly gateways: readonly Gateway[];
  readonly httpRoutes: readonly Route<HttpMatch>[];
  readonly grpcRoutes: readonly Route<GrpcMatch>[];
  readonly referenceGrants: readonly ReferenceGrant[];
  readonly namespaces: Lookup<core.Namespace>;
  readonly services: Lookup<core.Service>;
  readonly endpointSlices: Lookup<discovery.EndpointSlice>;
  readonly secrets: Lookup<core.Secret>;
  /** Why one of the controller's own Services could not be set up. */
  readonly serviceErrors: Lookup<string>;
  /** Serve routes although their annotations restrict access. */
  readonly ignoreRestrictions?: boolean;
  /**
   * Other controllers' class names, such as "nginx". kubun serves their Ingresses as long as no
   * IngressClass has the name.
   */
  readonly adoptedClasses?: readonly string[];
}

/** A selectorless Service whose endpoint is the controller. It gives frontends an address. */
export interface FrontendService {
  readonly metadata: KubeObject["metadata"];
  readonly ports: readonly number[];
  /** Whether the Service needs only a cluster IP. */
  readonly isInternal?: boolean;
}

export interface Warning {
  readonly collection: Collection;
  readonly object: KubeObject;
  readonly reason: string;
  readonly message: string;
}

export interface Plan {
  readonly frontends: Frontend[];
  readonly frontendServices: FrontendService[];
  /** The desired status of each object, including unchanged ones. */
  readonly statuses: {
    readonly collection: Collection;
    readonly object: KubeObject & { status?: object };
    readonly status: object;
  }[];
  /** Warning events, for Ingresses (which have no conditions) and for annotations. */
  readonly warnings: Warning[];
}

const compare = (a: string, b: string) => (a < b ? -1 : a > b ? 1 : 0);

/**
 * Sorts oldest first, then by namespace and name. In a conflict, the object that sorts first wins.
 */
export const byAge = (a: KubeObject, b: KubeObject): number =>
  compare(a.metadata.creationTimestamp ?? "", b.metadata.creationTimestamp ?? "") ||
  compare(keyOf(a), keyOf(b));
