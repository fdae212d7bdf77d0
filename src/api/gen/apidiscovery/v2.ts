// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";

export type ResourceScope = "Cluster" | "Namespaced" | (string & {});

export type DiscoveryFreshness = "Current" | "Stale" | (string & {});

/** A list of APIGroupDiscovery objects. */
export interface APIGroupDiscoveryList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: APIGroupDiscovery[];
}

/** An API group with all its versions and resources. */
export interface APIGroupDiscovery {
  apiVersion?: string;
  kind?: string;
  /** Only the name is set: that of the group. */
  metadata: metaV1.ObjectMeta;
  /** The served versions, preferred first. */
  versions?: APIVersionDiscovery[];
}

/** The resources of one version of a group. */
export interface APIVersionDiscovery {
  /** Such as v1. */
  version: string;
  /** The served resources. */
  resources?: APIResourceDiscovery[];
  /** Current, or Stale if the server behind this version could not be asked. */
  freshness?: DiscoveryFreshness;
}

/** A resource and what can be done with it. */
export interface APIResourceDiscovery {
  /** The plural name in URLs. */
  resource: string;
  /** The kind of its objects. */
  responseKind?: metaV1.GroupVersionKind;
  /** Cluster or Namespaced. */
  scope: ResourceScope;
  /** The singular name. */
  singularResource: string;
  /** The supported verbs, such as get and watch. */
  verbs: string[];
  /** Abbreviations for kubectl. */
  shortNames?: string[];
  /** Groups of resources that it belongs to, such as all. */
  categories?: string[];
  /** Its subresources. */
  subresources?: APISubresourceDiscovery[];
}

/** A subresource and what can be done with it. */
export interface APISubresourceDiscovery {
  /** The name in URLs, such as status. */
  subresource: string;
  /** The kind that it returns, if it returns objects. */
  responseKind?: metaV1.GroupVersionKind;
  /** The kinds that it takes. */
  acceptedTypes?: metaV1.GroupVersionKind[];
  /** The supported verbs. */
  verbs: string[];
}
