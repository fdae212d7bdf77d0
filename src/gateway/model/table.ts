// The routing table. The planner builds it from Ingresses and Gateways, and the data path serves
// it.
import type { Network } from "../../api/rules/ip.ts";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import type { ForwardPolicy } from "../../rpc/proxy/forward.ts";
import type { Cors, PathModifier, Redirect } from "./api.ts";
import type { Template } from "./template.ts";

/** One port of a Gateway, or of all Ingresses. */
export interface Frontend {
  /** "namespace/name" of the Service through which clients reach it. */
  readonly service: string;
  readonly port: number;
  readonly tls: boolean;
  /** A request goes only to the listener with the most specific hostname. */
  readonly listeners: readonly Listener[];
  /** By hostname pattern. */
  readonly certificates: ReadonlyMap<string, readonly Certificate[]>;
  /** Whether the `*` in those patterns stands for one label, as in an Ingress. */
  readonly singleLabelWildcard?: boolean;
}

export interface Certificate extends KeyPair {
  /** Whether the certificate is valid for a host. */
  matchesHost(host: string): boolean;
}

export interface Listener {
  readonly hostname: string;
  /** The first match among those with the most specific hostname wins. */
  readonly rules: readonly Rule[];
  /** Fallbacks for requests that no rule matches: the default backends of Ingresses. */
  readonly defaults: readonly Rule[];
}

/** A regular expression. */
export interface Pattern {
  /** The steps that matching a text takes at most. */
  cost(text: string): number;
  test(text: string): boolean;
  /** The match, followed by its groups. */
  groups(text: string): string[] | undefined;
  /** The numbers of the named groups. */
  readonly groupNumbers: ReadonlyMap<string, number>;
}

/**
 * How a rule matches the request path. Paths are compared after normalization by `canonicalPath`.
 */
export type PathMatch =
  | { readonly type: "exact"; readonly value: string }
  /** Whole segments. `value` has no slash at its end, so "" matches every path. */
  | { readonly type: "prefix"; readonly value: string }
  /** A plain string prefix, as in an nginx location. */
  | { readonly type: "start"; readonly value: string }
  /**
   * "regex" is also tested against the undecoded path, because Gateway API does not say which form
   * an expression is written for.
   */
  | { readonly type: "regex" | "canonicalRegex"; readonly value: Pattern };

export interface ValueMatch {
  readonly name: string;
  readonly value: string | Pattern;
}

export interface Match {
  readonly path: PathMatch;
  readonly method?: string | undefined;
  readonly headers?: readonly ValueMatch[] | undefined;
  readonly query?: readonly ValueMatch[] | undefined;
  /** Only gRPC requests match. */
  readonly grpc?: boolean;
  /** The wildcard of the hostname stands for exactly one label, as in an Ingress. */
  readonly singleLabelWildcard?: boolean;
}

export interface Rule {
  readonly hostname: string;
  readonly match: Match;
  readonly action: Action;
  /** Yields to the rules of other frontends on the same port, whatever their hostnames. */
  readonly isDefault?: boolean;
}

/** The object that a rule comes from. */
export interface RuleSource {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
}

export interface Action {
  readonly source: RuleSource;
  /** At least one, each with a positive weight. */
  readonly targets: readonly Target[];
  readonly policy: ForwardPolicy;
  /**
   * If set, every request gets a 503 with this reason. The rule is kept so that its requests do not
   * fall through to a broader rule.
   */
  readonly unavailableReason?: string | undefined;
  /** Checked after the filters, unless one of them responds. */
  readonly access?: Access | undefined;
  readonly canary?: Canary | undefined;
}

/** The access restrictions of a rule. */
export interface Access {
  readonly deny?: readonly Network[] | undefined;
  readonly allow?: readonly Network[] | undefined;
  readonly basic?:
    | { readonly realm: string; readonly users: ReadonlyMap<string, string> }
    | undefined;
  readonly external?: ExternalAuth | undefined;
  /** One of the checks suffices. */
  readonly satisfyAny: boolean;
}

/**
 * An external authentication server, whose response status to a subrequest allows or denies the
 * request.
 */
export interface ExternalAuth {
  readonly scheme: "http" | "https";
  readonly authority: Template;
  /** The path, including the query. */
  readonly path: Template;
  /** Undefined if the gateway's own routes serve the URL. */
  readonly backend: Backend | undefined;
  readonly method: string;
  /** The value of X-Auth-Request-Redirect. */
  readonly redirect: Template;
  /** Where to send a client after a 401. */
  readonly signIn: Template | undefined;
  /** The headers that are copied from the authentication response to the backend request. */
  readonly responseHeaders: readonly string[];
  /** Whether error responses also get the authentication server's cookies. */
  readonly alwaysSetCookie: boolean;
}

/**
 * An alternative target for requests that select it by header or cookie, and for a `fraction` of
 * the remaining requests.
 */
export interface Canary {
  readonly target: Target;
  /**
   * The canary-by-header rule. If no value is configured, the header's values "always" and "never"
   * select the target.
   */
  readonly header:
    | { readonly name: string; readonly value: string | Pattern | undefined }
    | undefined;
  readonly cookie: string | undefined;
  readonly fraction: number;
}

/** The settings of a session affinity cookie, which pins a client to one endpoint. */
export interface AffinityCookie {
  readonly name: string;
  /**
   * Identifies the target, so that a client also stays pinned to either the primary or the canary
   * target.
   */
  readonly target: string;
  /**
   * Whether the cookie identifies a specific endpoint, so that sessions are not rebalanced when
   * endpoints are added.
   */
  readonly persistent: boolean;
  /** The cookie's attributes, each starting with "; ". */
  readonly attributes: string;
  /** Seconds until the Expires attribute. */
  readonly expires: number | undefined;
  /** Whether the cookie has the Secure attribute. By default, it does for HTTPS requests. */
  readonly secure: boolean | undefined;
}

export interface Target {
  readonly weight: number;
  /** The rule's filters, followed by the backend reference's. */
  readonly filters: readonly FilterStep[];
  /** A number is the status to respond with, because the reference is absent or invalid. */
  readonly backend: Backend | 404 | 500 | 503;
  /** Replaces the backend for requests over HTTPS. */
  readonly secureBackend?: Backend | undefined;
  /** The key for consistent hashing. */
  readonly hashBy?: Template | undefined;
  readonly cookie?: AffinityCookie | undefined;
}

export interface Backend {
  /** "namespace/name". */
  readonly service: string;
  /** The name of the Service's port. */
  readonly port: string;
  /** "h2" is HTTP/2 over TLS. */
  readonly protocol: "http" | "h2c" | "https" | "h2";
  /** The address family to prefer. */
  readonly family: string;
  /** The Service has `sessionAffinity: ClientIP`. */
  readonly affinity: boolean;
  /** Milliseconds. */
  readonly connectTimeout?: number | undefined;
  /** A server outside the cluster, in place of the Service's endpoints. */
  readonly external?: { readonly host: string; readonly port: number } | undefined;
}

/** Names are lower-case. `set` and `add` alternate names and values. */
export interface HeaderChange {
  readonly set: readonly string[];
  readonly add: readonly string[];
  readonly remove: readonly string[];
}

/**
 * CORS as in ingress-nginx, which also answers OPTIONS requests that are no preflight, and never
 * echoes an origin for "*".
 */
export interface StaticCors {
  /** In lower case, where "*" stands for one label. Undefined allows all. */
  readonly origins: readonly string[] | undefined;
  /** Alternating names and values. */
  readonly headers: readonly string[];
}

/** The steps that only annotations produce. `groups` supplies $1 and so on from the path. */
export type AnnotationStep =
  | { readonly type: "staticCors"; readonly cors: StaticCors }
  | {
      readonly type: "redirectTo";
      readonly status: number;
      readonly location: Template;
      readonly groups?: Pattern;
    }
  | { readonly type: "requireHttps"; readonly keepsTrailingSlash: boolean }
  | {
      readonly type: "setHeaders";
      readonly headers: readonly (readonly [name: string, value: Template])[];
    }
  | { readonly type: "setHost"; readonly host: Template }
  | {
      readonly type: "setPath";
      readonly groups: Pattern;
      readonly path: Template;
      readonly query?: Template;
      readonly keepsQuery: boolean;
    };

export type FilterStep =
  | AnnotationStep
  | { readonly type: "requestHeaders" | "responseHeaders"; readonly change: HeaderChange }
  | {
      readonly type: "rewrite";
      readonly hostname?: string | undefined;
      readonly path?: PathModifier | undefined;
    }
  | { readonly type: "redirect"; readonly redirect: Redirect }
  | { readonly type: "mirror"; readonly backend: Backend; readonly fraction: number }
  | { readonly type: "cors"; readonly cors: Cors };
