// The IPAM resources (projectcalico.org/v3). An upstream calico-node in the same cluster reads and
// writes the same objects.
import type { KubeObject } from "../../../api/object.ts";
import { type Collection, collection } from "../../../client/resources.ts";

export type AllowedUse = "Workload" | "Tunnel" | "LoadBalancer";
export type Encapsulation = "Never" | "Always" | "CrossSubnet" | "";

export interface IpPool extends KubeObject {
  spec: {
    cidr: string;
    blockSize?: number;
    disabled?: boolean;
    disableBGPExport?: boolean;
    nodeSelector?: string;
    namespaceSelector?: string;
    allowedUses?: AllowedUse[];
    assignmentMode?: "Automatic" | "Manual";
    ipipMode?: Encapsulation;
    vxlanMode?: Encapsulation;
    natOutgoing?: boolean;
  };
  /** Written by upstream's kube-controllers. */
  status?: { conditions?: { type?: string; status?: string; reason?: string }[] };
}

export interface AllocationAttribute {
  handle_id?: string;
  /** What upstream calls the active owner: node, namespace, pod, timestamp. */
  secondary?: Readonly<Record<string, string>>;
  /** Set during the cooldown after a release. */
  releasedAt?: string;
}

export interface BlockSpec {
  cidr: string;
  /** "host:NODE" or "virtual:load-balancer". It is absent for an unowned block. */
  affinity?: string;
  affinityClaimTime?: string;
  strictAffinity: boolean;
  /** For each address the index of its attribute, or null where it is free. */
  allocations: readonly (number | null)[];
  /** The free ordinals, least recently used first. */
  unallocated: readonly number[];
  attributes: readonly AllocationAttribute[];
  /**
   * Upstream starts it at a nanosecond timestamp, which loses precision as a JavaScript number.
   * kubun never compares the value.
   */
  sequenceNumber?: number;
  sequenceNumberForAllocation?: Readonly<Record<string, number>>;
  deleted?: boolean;
}

export interface IpamBlock extends KubeObject {
  spec: BlockSpec;
}

export interface BlockAffinity extends KubeObject {
  spec: {
    cidr: string;
    node: string;
    type?: string;
    /**
     * The affinity is written before its block, so that a node can find every block that it owns.
     */
    state: "confirmed" | "pending" | "pendingDeletion" | "";
    deleted: boolean;
  };
}

/** A handle's number of addresses in each block. */
export interface IpamHandle extends KubeObject {
  spec: { handleID: string; block: Readonly<Record<string, number>>; deleted?: boolean };
}

export interface IpamConfiguration extends KubeObject {
  spec: {
    autoAllocateBlocks: boolean;
    strictAffinity: boolean;
    maxBlocksPerHost?: number;
    ipCooldownSeconds?: number;
  };
}

export interface IpReservation extends KubeObject {
  spec?: { reservedCIDRs?: string[] };
}

const calicoCollection = <T>(resource: string, kind: string): Collection<T> =>
  collection<T>("projectcalico.org", "v3", resource, kind, "Cluster");

export const ipPools = calicoCollection<IpPool>("ippools", "IPPool");
export const ipamBlocks = calicoCollection<IpamBlock>("ipamblocks", "IPAMBlock");
export const blockAffinities = calicoCollection<BlockAffinity>("blockaffinities", "BlockAffinity");
export const ipamHandles = calicoCollection<IpamHandle>("ipamhandles", "IPAMHandle");
export const ipamConfigurations = calicoCollection<IpamConfiguration>(
  "ipamconfigurations",
  "IPAMConfiguration",
);
export const ipReservations = calicoCollection<IpReservation>("ipreservations", "IPReservation");
