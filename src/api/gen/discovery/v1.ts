// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as coreV1 from "../core/v1.ts";
import type * as metaV1 from "../meta/v1.ts";

/** Some of the backends of the Service that its label kubernetes.io/service-name names. */
export interface EndpointSlice {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The type of all addresses in the slice. FQDN is deprecated. Allowed values: FQDN, IPv4, IPv6. Immutable. */
  addressType: string;
  /** Up to 1000 backends. */
  endpoints: Endpoint[] | null;
  /** The ports that each of them serves. */
  ports?: EndpointPort[] | null;
}

/** One backend. */
export interface Endpoint {
  /** Its address. Only the first entry is used. */
  addresses: string[];
  /** Whether it should get traffic. */
  conditions?: EndpointConditions;
  /** Its DNS label below a headless Service. */
  hostname?: string;
  /** The object behind it, usually a pod. */
  targetRef?: coreV1.ObjectReference;
  /** Left over from v1beta1; writes to it are ignored. Use nodeName and zone. */
  deprecatedTopology?: Record<string, string>;
  /** The node that it runs on. */
  nodeName?: string;
  /** The zone that it runs in. */
  zone?: string;
  /** Which clients should prefer it. */
  hints?: EndpointHints;
}

/** The state of a backend. */
export interface EndpointConditions {
  /** Whether it should get new traffic: serving and not terminating. Unset means true. */
  ready?: boolean;
  /** Whether it can answer, even if it is terminating. Unset means true. */
  serving?: boolean;
  /** Whether it is shutting down. Unset means false. */
  terminating?: boolean;
}

/** Hints for topology-aware routing. */
export interface EndpointHints {
  /** Zones whose clients should use this backend. */
  forZones?: ForZone[];
  /** Nodes whose clients should use this backend. Needs the feature gate PreferSameTrafficDistribution (off by default before 1.34). Otherwise, the API server silently drops the field when it is first set. */
  forNodes?: ForNode[];
}

/** A zone in a hint. */
export interface ForZone {
  /** The zone's name. */
  name: string;
}

/** A node in a hint. */
export interface ForNode {
  /** The node's name. */
  name: string;
}

/** A port of backends. */
export interface EndpointPort {
  /** The name of the Service's port that leads here. Empty if that has none. Defaults to "". */
  name?: string;
  /** The port's transport protocol. Allowed values: SCTP, TCP, UDP. Defaults to "TCP". */
  protocol?: coreV1.Protocol;
  /** The port number on the backends. */
  port?: number;
  /** A hint at the application protocol, such as http or kubernetes.io/h2c. */
  appProtocol?: string;
}

/** A list of EndpointSlice objects. */
export interface EndpointSliceList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: EndpointSlice[];
}
