// What the parts of flannel agree on: who has which subnet (leases), and how
// packets get there (backends).
import type { Network } from "../../api/rules/ip.ts";

/** What `/coreos.com/network/config` or net-conf.json says, after it was checked and defaults are filled in. */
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
  /** The first and the last subnet that are handed out. */
  subnetMin: bigint;
  subnetMax: bigint;
}

/** The names of upstream's fields in Backend, with its defaults. */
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
      /** Of the path between hosts; 0 is the interface's. */
      mtu: number;
      /** The preshared key in base64; "" for none. */
      psk: string;
      /** Seconds; 0 for none. */
      keepalive: number;
      /** "separate" is one device for each family. The others have one device, and choose the family of its packets. */
      mode: "separate" | "auto" | "ipv4" | "ipv6";
    }
  | { type: "host-gw" };

/** What a host tells the others, in upstream's encoding of each backend. */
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
  /** Of the host's own lease, when it ends unless it is renewed, in milliseconds since 1970; absent where it does not end by itself. */
  expires?: number;
}

/** The table of leases, from etcd or from Node objects. Every decision on routes comes from it. */
export interface SubnetManager {
  /** Waits for a store that is away; throws on a configuration that is wrong. */
  networkConfig(signal: AbortSignal): Promise<NetworkConfig>;
  /**
   * What the table has of this host from before: public addresses only where an
   * administrator set them there, which go before flags; and a backend's data, so
   * that a VTEP keeps its MAC address. Empty where there is nothing.
   */
  remembered(signal: AbortSignal): Promise<Partial<LeaseAttributes>>;
  /** This host's lease: the one it had before, where that still fits. */
  acquire(config: NetworkConfig, attributes: LeaseAttributes, signal: AbortSignal): Promise<Lease>;
  /**
   * Calls back with the leases of all other hosts, whole, at first and after each
   * change, and keeps the host's own lease until the signal. While the table can't
   * be read, the last one holds. Rejects when the own lease was lost to another host.
   */
  follow(own: Lease, changed: (others: readonly Lease[]) => void, signal: AbortSignal): Promise<void>;
  /** What keeps it from working, in words; undefined when nothing does. */
  notReady(): string | undefined;
}

/** The interface that packets between hosts use. */
export interface ExternalInterface {
  name: string;
  index: number;
  mtu: number;
  /** The host's addresses on it. */
  address?: string;
  addressV6?: string;
  /** Where other hosts reach this one, which may be an address that is translated on the way. */
  publicIP?: string;
  publicIPv6?: string;
}

/** One way to bring packets to other hosts. Made for a configuration and an interface, before the host has its lease. */
export interface Backend {
  /** Of pods: the interface's, less what the backend puts around a packet. */
  readonly mtu: number;
  readonly attributes: LeaseAttributes;
  /** Takes the host's own subnet; from here on packets come and go. Idempotent. */
  join(own: Lease): Promise<void>;
  /**
   * Brings the kernel to what these leases of others ask for. Called after every
   * change and in intervals: what somebody removed comes back. Returns what was
   * done, in words.
   */
  apply(others: readonly Lease[]): Promise<string[]>;
  /** Metrics in Prometheus' format, where it has any. */
  metrics?(): string;
  /** Ends what runs in this process. Kernel routes and devices stay, so that pods stay connected over a restart. */
  stop(): Promise<void>;
}
