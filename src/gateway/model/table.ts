// The routing table. The planner builds it from Ingresses and Gateways, and the data path serves it.
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import type { ForwardPolicy } from "../../rpc/proxy/forward.ts";
import type { Cors, PathModifier, Redirect } from "./api.ts";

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
}

export interface Certificate extends KeyPair {
  /** Whether it is valid for a host. */
  covers(host: string): boolean;
}

export interface Listener {
  readonly hostname: string;
  /** The first match among those with the most specific hostname wins. */
  readonly rules: readonly Rule[];
  /** Fallbacks for requests that no rule matches: the default backends of Ingresses. */
  readonly defaults: readonly Rule[];
}

/** Matching a text would take too long. */
export class TextTooLong extends Error {}

export interface Pattern {
  /** Whether the whole text matches. Throws TextTooLong. */
  testExact(text: string): boolean;
}

/** A path is in the form of `canonicalPath`. */
export type PathMatch =
  | { readonly type: "exact"; readonly value: string }
  /** Whole segments. `value` has no slash at its end, so "" matches every path. */
  | { readonly type: "prefix"; readonly value: string }
  | { readonly type: "regex"; readonly value: Pattern };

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
  readonly oneLabel?: boolean;
}

export interface Rule {
  readonly hostname: string;
  readonly match: Match;
  readonly action: Action;
}

/** The object that a rule comes from. */
export interface Source {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
}

export interface Action {
  readonly source: Source;
  /** At least one, each with a positive weight. */
  readonly targets: readonly Target[];
  readonly policy: ForwardPolicy;
  /** If set, every request gets a 503 with this reason. The rule stays, or a wider one would serve its requests. */
  readonly refusal?: string | undefined;
}

export interface Target {
  readonly weight: number;
  /** The rule's filters, followed by the backend reference's. */
  readonly filters: readonly Step[];
  /** A number is the status to respond with, because the reference is invalid. */
  readonly backend: Backend | 500 | 503;
}

export interface Backend {
  /** "namespace/name". */
  readonly service: string;
  /** The name of the Service's port. */
  readonly port: string;
  readonly protocol: "http" | "h2c" | "https";
  /** The address family to prefer. */
  readonly family: string;
  /** The Service has `sessionAffinity: ClientIP`. */
  readonly affinity: boolean;
}

/** Names are lower-case. `set` and `add` alternate names and values. */
export interface HeaderChange {
  readonly set: readonly string[];
  readonly add: readonly string[];
  readonly remove: readonly string[];
}

export type Step =
  | { readonly type: "requestHeaders" | "responseHeaders"; readonly change: HeaderChange }
  | { readonly type: "rewrite"; readonly hostname?: string | undefined; readonly path?: PathModifier | undefined }
  | { readonly type: "redirect"; readonly redirect: Redirect }
  | { readonly type: "mirror"; readonly backend: Backend; readonly share: number }
  | { readonly type: "cors"; readonly cors: Cors };
