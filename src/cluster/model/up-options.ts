import type { GivenGates } from "../../api/features/option.ts";
import type { StorageMediaType } from "../../api/options/storage-media-type.ts";
import type { NetworksV6 } from "./dual-stack.ts";
import type { NetworkChoice } from "./network-choice.ts";
import type { Owner } from "./owner.ts";
import type { ClusterSpec, EtcdSettings } from "./spec.ts";

/** What a user chose for `up`, after every flag was checked. */
export interface UpOptions {
  /** Undefined to keep the name that the cluster has, if any. */
  name?: string | undefined;
  dataDir: string;
  kubeconfig: string;
  /** Undefined to keep the owner that the cluster has; root for none. */
  owner?: Owner;
  port: number;
  nodes: number;
  /** Further ones that are only objects. */
  simulatedNodes: number;
  podCidr: string;
  serviceCidr: string;
  /** What the flags name behind a comma. */
  ipv6?: NetworksV6;
  clusterDomain: string;
  /** Whether Services of type LoadBalancer get addresses. */
  loadBalancers: boolean;
  network: NetworkChoice;
  /** 0 or absent for the uplink's MTU. */
  mtu?: number;
  runtime: "auto" | "containerd" | "embedded";
  containerRuntimeEndpoint: string;
  controlPlaneOnly: boolean;
  /** Each a process in a network namespace where there are several. */
  controlPlanes: number;
  /** Undefined for a store of the cluster's own. */
  etcd?: EtcdSettings;
  /** Undefined for what is best there. */
  storageMediaType?: StorageMediaType;
  /** Undefined for those that the cluster has. */
  featureGates?: GivenGates;
  /** The rows of `specSettings` that were given; the cluster keeps the others. */
  settings?: Partial<ClusterSpec>;
  /** What -v asks for. */
  verbosity: number;
}
