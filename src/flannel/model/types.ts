// Flannel's main interfaces: a SubnetManager tracks the leases, and a Backend forwards packets.
import type { Network } from "../../api/rules/ip.ts";

/** The validated and defaulted contents of `/coreos.com/network/config` or net-conf.json. */
export interface NetworkConfig {
  enableIPv4: boolean;
  enableIPv6: boolean;
  enableNFTables: boolean;
  ipv4?: SubnetRange;
  ipv6?: SubnetRange;
  backend: BackendConfig;
}

export interface SubnetRange {
  network: Network;
  /** Prefix length of a host's subnet. */
  subnetLen: number;
  /** The base addresses of the first and the last subnet that can be allocated to a host. */
  subnetMin: bigint;
  subnetMax: bigint;
}

/** The parsed `Backend` section of the network configuration, with upstream's defaults applied. */
export type BackendConfig =
  | { type: "udp"; port: number }
  | {
      type: "vxlan";
      vni: number;
      /** 0 is the kernel's default, 8472. */
      port: number;
      mtu: number;
      gbp: boolean;
      learning: boolean;
      directRouting: boolean;
      macPrefix: string;
    }
  | {
      type: "wireguard";
      port: number;
      portV6: number;
      /** The underlay's MTU. 0 uses the interface's. */
      mtu: number;
      /** The preshared key in base64; "" for none. */
      psk: string;
      /** WireGuard's persistent keepalive interval in seconds; 0 disables keepalives. */
      keepalive: number;
      /**
       * "separate" creates one device per IP family. The other modes use a single device, and
       * select the underlay's IP family.
       */
      mode: "separate" | "auto" | "ipv4" | "ipv6";
    }
  | { type: "host-gw" };

/** What a host publishes in its lease, in upstream's encoding. */
export interface LeaseAttributes {
  publicIP?: string;
  publicIPv6?: string;
  backendType: BackendConfig["type"];
  /** vxlan: {VNI, VtepMAC}. wireguard: {PublicKey, Port}. */
  backendData?: unknown;
  backendV6Data?: unknown;
}

export interface Lease {
  ipv4?: Network;
  ipv6?: Network;
  attributes: LeaseAttributes;
  /**
   * When the host's own lease expires, in milliseconds since the epoch. Absent if it never does.
   */
  expires?: number;
}

/** Tracks the subnet leases in etcd or in Node objects. All routes are derived from them. */
export interface SubnetManager {
  /** Retries while the store is down. Throws if the configuration is invalid. */
  networkConfig(signal: AbortSignal): Promise<NetworkConfig>;
  /**
   * This host's stored attributes: public IPs that an administrator set, which override flags, and
   * backend data, so that a VTEP keeps its MAC address.
   */
  storedAttributes(signal: AbortSignal): Promise<Partial<LeaseAttributes>>;
  /** Acquires this host's lease, reusing its previous subnet if that is still valid. */
  acquireLease(
    config: NetworkConfig,
    attributes: LeaseAttributes,
    signal: AbortSignal,
  ): Promise<Lease>;
  /**
   * Calls `onChange` with all other hosts' leases, initially and after each change, and renews the
   * host's own lease until `signal` aborts. An outage of the store does not trigger `onChange`.
   * Rejects if the lease is lost to another host.
   */
  watchLeases(
    ownLease: Lease,
    onChange: (peerLeases: readonly Lease[]) => void,
    signal: AbortSignal,
  ): Promise<void>;
  /** Returns why the manager is not ready, or undefined. */
  notReady(): string | undefined;
}

/** The interface that packets between hosts use. */
export interface ExternalInterface {
  name: string;
  index: number;
  mtu: number;
  /** The host's IP addresses on this interface. */
  address?: string;
  addressV6?: string;
  /** The addresses that other hosts use, which may be behind NAT. */
  publicIP?: string;
  publicIPv6?: string;
}

/** Forwards packets to other hosts. It is created before the host has its lease. */
export interface Backend {
  /** The pods' MTU: the interface's, minus the encapsulation overhead. */
  readonly mtu: number;
  readonly attributes: LeaseAttributes;
  /** Configures the backend for the host's own subnet. Idempotent. */
  configure(ownLease: Lease): Promise<void>;
  /**
   * Syncs the kernel with other hosts' leases, and describes the changes. Called after every
   * change, and periodically to repair drift.
   */
  syncPeers(peerLeases: readonly Lease[]): Promise<string[]>;
  /** Returns the backend's own metrics in the Prometheus text format. */
  metrics?(): string;
  /**
   * Stops the backend. Kernel routes and devices stay, so that pods remain connected across a
   * restart.
   */
  stop(): Promise<void>;
}
