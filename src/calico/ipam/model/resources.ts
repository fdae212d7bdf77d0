// Calico's resources of addresses (projectcalico.org/v3), as upstream keeps them in
// a cluster: a calico-node beside ours reads and writes the same objects.
import type { KubeObject } from "../../../api/object.ts";
import { type Collection, collection } from "../../../client/resources.ts";

export type Use = "Workload" | "Tunnel" | "LoadBalancer";
export type Encapsulation = "Never" | "Always" | "CrossSubnet" | "";

export interface IpPool extends KubeObject {
  spec: {
    cidr: string;
    blockSize?: number;
    disabled?: boolean;
    disableBGPExport?: boolean;
    nodeSelector?: string;
    namespaceSelector?: string;
    allowedUses?: Use[];
    assignmentMode?: "Automatic" | "Manual";
    ipipMode?: Encapsulation;
    vxlanMode?: Encapsulation;
    natOutgoing?: boolean;
  };
}

export interface Attribute {
  handle_id?: string;
  /** What upstream calls the active owner: node, namespace, pod, timestamp. */
  secondary?: Readonly<Record<string, string>>;
  /** Set while the address rests before somebody else may have it. */
  releasedAt?: string;
}

export interface BlockSpec {
  cidr: string;
  /** "host:NODE", or "virtual:load-balancer"; absent where no node takes addresses of it for its own. */
  affinity?: string;
  affinityClaimTime?: string;
  strictAffinity: boolean;
  /** For each address the index of its attribute, or null where it is free. */
  allocations: readonly (number | null)[];
  /** Free addresses, those first that were free for longest. */
  unallocated: readonly number[];
  attributes: readonly Attribute[];
  /** Of upstream's components it is nanoseconds, which a number holds only nearly: it is never compared. */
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
    /** Written before the block is, so that no block belongs to a node that doesn't know of it. */
    state: "confirmed" | "pending" | "pendingDeletion" | "";
    deleted: boolean;
  };
}

/** Which blocks have addresses of a container, and how many. */
export interface IpamHandle extends KubeObject {
  spec: { handleID: string; block: Readonly<Record<string, number>>; deleted?: boolean };
}

export interface IpamConfiguration extends KubeObject {
  spec: { autoAllocateBlocks: boolean; strictAffinity: boolean; maxBlocksPerHost?: number; ipCooldownSeconds?: number };
}

export interface IpReservation extends KubeObject {
  spec?: { reservedCIDRs?: string[] };
}

const of = <T>(resource: string, kind: string): Collection<T> => collection<T>("projectcalico.org", "v3", resource, kind, "Cluster");

export const ipPools = of<IpPool>("ippools", "IPPool");
export const ipamBlocks = of<IpamBlock>("ipamblocks", "IPAMBlock");
export const blockAffinities = of<BlockAffinity>("blockaffinities", "BlockAffinity");
export const ipamHandles = of<IpamHandle>("ipamhandles", "IPAMHandle");
export const ipamConfigurations = of<IpamConfiguration>("ipamconfigurations", "IPAMConfiguration");
export const ipReservations = of<IpReservation>("ipreservations", "IPReservation");
