// The parts of projectcalico.org/v3 and Kubernetes resources that configure BGP.

import type * as coreV1 from "../../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../../api/gen/discovery/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { type Collection, collection } from "../../../client/resources.ts";

interface Resource<Spec> {
  metadata?: { name?: string };
  spec?: Spec;
}

export interface Password {
  secretKeyRef?: { name?: string; key?: string; optional?: boolean };
}

export type BgpConfiguration = Resource<{
  asNumber?: number | string;
  bindMode?: "None" | "NodeIP";
  communities?: { name?: string; value?: string }[];
  ignoredInterfaces?: string[];
  ipv4NormalRoutePriority?: number;
  ipv6NormalRoutePriority?: number;
  listenPort?: number;
  localWorkloadPeeringIPV4?: string;
  localWorkloadPeeringIPV6?: string;
  logSeverityScreen?: string;
  nodeMeshMaxRestartTime?: string;
  nodeMeshPassword?: Password;
  nodeToNodeMeshEnabled?: boolean;
  prefixAdvertisements?: { cidr?: string; communities?: string[] }[];
  programClusterRoutes?: string;
  serviceClusterIPs?: { cidr?: string }[];
  serviceExternalIPs?: { cidr?: string }[];
  serviceLoadBalancerAggregation?: string;
  serviceLoadBalancerIPs?: { cidr?: string }[];
}>;

export type BgpPeer = Resource<{
  asNumber?: number | string;
  failureDetectionMode?: "None" | "BFDIfDirectlyConnected";
  filters?: string[];
  keepOriginalNextHop?: boolean;
  keepaliveTime?: string;
  localASNumber?: number | string;
  localWorkloadSelector?: string;
  maxRestartTime?: string;
  nextHopMode?: "Auto" | "Self" | "Keep";
  node?: string;
  nodeSelector?: string;
  numAllowedLocalASNumbers?: number;
  password?: Password;
  peerIP?: string;
  peerSelector?: string;
  reachableBy?: string;
  reversePeering?: "Auto" | "Manual";
  sourceAddress?: "UseNodeIP" | "None";
  ttlSecurity?: number;
}>;

export type BfdConfiguration = Resource<{
  interfaces?: {
    idleSendInterval?: string;
    matchPattern?: string;
    minimumRecvInterval?: string;
    minimumSendInterval?: string;
    multiplier?: number;
  }[];
  nodeSelector?: string;
}>;

export interface FilterRule {
  action?: "Accept" | "Reject";
  asPathPrefix?: (number | string)[];
  cidr?: string;
  communities?: { values?: string[] };
  interface?: string;
  matchOperator?: "Equal" | "NotEqual" | "In" | "NotIn";
  operations?: {
    addCommunity?: { value?: string };
    prependASPath?: { prefix?: (number | string)[] };
    setPriority?: { value?: number };
  }[];
  peerType?: "eBGP" | "iBGP";
  prefixLength?: { min?: number; max?: number };
  priority?: number;
  source?: "RemotePeers";
}

export type BgpFilter = Resource<{
  exportV4?: FilterRule[];
  exportV6?: FilterRule[];
  importV4?: FilterRule[];
  importV6?: FilterRule[];
}>;

type Encapsulation = "Never" | "Always" | "CrossSubnet" | "";

export type IpPool = Resource<{
  allowedUses?: string[];
  cidr?: string;
  disableBGPExport?: boolean;
  ipipMode?: Encapsulation;
  vxlanMode?: Encapsulation;
}>;

export type BlockAffinity = Resource<{
  cidr?: string;
  deleted?: boolean | string;
  node?: string;
  state?: string;
  type?: string;
}>;

export interface Resources {
  nodes: readonly coreV1.Node[];
  configurations: readonly BgpConfiguration[];
  bfdConfigurations: readonly BfdConfiguration[];
  peers: readonly BgpPeer[];
  filters: readonly BgpFilter[];
  pools: readonly IpPool[];
  affinities: readonly BlockAffinity[];
  services: readonly coreV1.Service[];
  endpointSlices: readonly discoveryV1.EndpointSlice[];
  secrets: readonly coreV1.Secret[];
  /** Why a Secret is missing from `secrets`, by its name. */
  secretErrors?: ReadonlyMap<string, string>;
}

/** Maps each kind to the property of `Resources` that holds its objects. */
export const resourceKeyByKind: Readonly<Record<string, keyof Resources>> = {
  Node: "nodes",
  BGPConfiguration: "configurations",
  BFDConfiguration: "bfdConfigurations",
  BGPPeer: "peers",
  BGPFilter: "filters",
  IPPool: "pools",
  BlockAffinity: "affinities",
  Service: "services",
  EndpointSlice: "endpointSlices",
  Secret: "secrets",
};

export const bgpConfigurations: Collection<BgpConfiguration & KubeObject> = collection(
  "projectcalico.org",
  "v3",
  "bgpconfigurations",
  "BGPConfiguration",
  "Cluster",
);
