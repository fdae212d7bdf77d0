// What a relay is configured with, and what its two threads tell each other.
import type { Hash } from "../maglev/maglev.ts";

export interface Backend {
  ip: string;
  port: number;
}

export interface Pool {
  /** The CIDRs of the clients that use this pool. Default: all clients. */
  clients?: readonly string[] | undefined;
  /** Without backends, the clients are refused. */
  backends: readonly Backend[];
  /**
   * Connects from this network namespace, to which the replies must be routed. The source address
   * is `ip`, or else the client's own.
   */
  source?: { netns: string; ip?: string | undefined } | undefined;
}

/** An address on which the relay accepts connections or datagrams. */
export interface Frontend {
  protocol: "tcp" | "udp";
  /** 0.0.0.0 and :: mean all addresses of that family. */
  ip: string;
  port: number;
  /** A file of the network namespace to listen in, where `ip` need not be an interface's. */
  netns?: string | undefined;
  /** A socket that listens already. The relay uses a copy of it, and ignores `ip`. */
  socket?: number | undefined;
  /** A file of the network namespace from which the backends are reached. */
  backendNetns?: string | undefined;
  /** The CIDRs of the only clients that are served. Default: all clients. */
  allowedClients?: readonly string[] | undefined;
  /** A client uses the first pool that includes it. */
  pools: readonly Pool[];
  /** The backends that keep their UDP flows, whatever the pools are. Default: the client's pool. */
  serving?: readonly Backend[] | undefined;
  /** Whether the TCP port is closed while all backends refuse connections, as it is with NAT. */
  followsBackends?: boolean | undefined;
  /** Where each TCP connection's client is recorded. See client-records.ts. */
  clientRecordDir?: string | undefined;
  /** What selects the backend. Default: a random number. */
  hash?: Hash | undefined;
  /** Keeps a client on its backend, on all frontends of the group, until it is idle this long. */
  affinity?: { group: string; seconds: number } | undefined;
}

export interface Limits {
  listeners: number;
  /** Further TCP connections are reset. */
  connections: number;
  /** A further UDP flow replaces the one that has been idle longest. */
  flows: number;
  /** The pipes for splice(2). Only a connection whose receiver is slow keeps one. */
  pipes: number;
}

/** The indexes of `WorkerTask.counters`. */
export const counters = {
  posted: 0,
  connections: 1,
  flows: 2,
  overLimit: 3,
  tables: 4,
  picks: 5,
} as const;

/** What a relay has learned from its traffic, as JSON for the relay that follows it. */
export interface Sessions {
  /** By affinity group and client. `usedAt` is in seconds since the epoch. */
  affinities: (readonly [key: string, target: string, usedAt: number])[];
  /** By `frontendKey`. */
  flows: Record<string, SavedFlow[]>;
}

export interface SavedFlow {
  /** The client's address and the one that it sends to, as the listener encodes them. */
  key: string;
  target: string;
  /** The port from which the backend has received the flow. */
  sourcePort: number;
}

/** Identifies a frontend across processes, whose namespaces differ. */
export const frontendKey = ({ protocol, ip, port }: Frontend): string =>
  `${protocol} ${ip} ${port}`;

export interface WorkerTask {
  sessions: Sessions | undefined;
  /** An eventfd that wakes the worker for a message. */
  wakeFd: number;
  counters: Int32Array;
  limits: Limits;
}

/**
 * Sets or removes the frontends of listening sockets, by descriptor. The main thread owns these
 * sockets.
 */
export type FrontendChanges = readonly (readonly [fd: number, Frontend | undefined])[];

/**
 * The worker answers each message when it is in effect. It answers "sessions" with them, and
 * "affinities" with them but without the flows.
 */
export type WorkerMessage = FrontendChanges | "affinities" | "sessions" | "end";
