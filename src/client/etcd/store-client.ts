// The API server's interface to its datastore: the etcd v3 data model. src/store implements it
// in-process, and grpc.ts over gRPC.
//
// Keys and values must not be modified after they are passed or received, because both sides may
// retain them. Revisions are safe integers.

export interface KeyValue {
  key: Uint8Array;
  value: Uint8Array;
  createRevision: number;
  modRevision: number;
  /** The key's version: 1 when it is created, and incremented by each put. */
  version: number;
  /** The ID of the key's lease, or 0n if it has none. */
  lease: bigint;
  /** Set if decryption failed. `value` then holds the stored bytes. */
  decryptionError?: string;
}

/**
 * Copies a KeyValue with a different value. Object spread would lose `key`, which the built-in
 * store computes on demand.
 */
export function withValue(
  { key, createRevision, modRevision, version, lease }: KeyValue,
  value: Uint8Array,
): KeyValue {
  return { key, value, createRevision, modRevision, version, lease };
}

export interface RangeOptions {
  /** The exclusive end of the range. If absent, only the key itself is read. */
  end?: Uint8Array;
  /** The maximum number of pairs; 0 or absent is no limit. */
  limit?: number;
  /**
   * The revision to read at. If it is 0 or absent, the latest revision is read. Throws Compacted or
   * FutureRevision.
   */
  revision?: number;
  keysOnly?: boolean;
  countOnly?: boolean;
  /**
   * Lets the store skip counting, so `count` may be too low. Counting at a past revision would scan
   * the whole range for every page.
   */
  skipCount?: boolean;
  /**
   * Reads from the member's local state, which may be stale, instead of doing a linearizable read.
   */
  serializable?: boolean;
  /** Omit pairs last modified before this revision. `count` still includes them. */
  minModRevision?: number;
}

export interface RangeResult {
  /** The store's revision, at least as new as the read. */
  revision: number;
  kvs: KeyValue[];
  /** The total number of keys in the range, regardless of `limit`. */
  count: number;
  more: boolean;
}

export type Compare = { key: Uint8Array; op: "=" | "!=" | ">" | "<" } & (
  | { target: "modRevision" | "createRevision" | "version"; value: number }
  | { target: "value"; value: Uint8Array }
  | { target: "lease"; value: bigint }
);

export type Op =
  | ({ type: "range"; key: Uint8Array } & RangeOptions)
  | { type: "put"; key: Uint8Array; value: Uint8Array; lease?: bigint; prevKv?: boolean }
  | { type: "delete"; key: Uint8Array; end?: Uint8Array; prevKv?: boolean };

export type OpResult =
  | ({ type: "range" } & RangeResult)
  | { type: "put"; prevKv?: KeyValue }
  | { type: "delete"; deleted: number; prevKvs: KeyValue[] };

export interface TxnResult {
  revision: number;
  succeeded: boolean;
  results: OpResult[];
}

export interface WatchEvent {
  type: "put" | "delete";
  /** For a delete, only key and modRevision are valid. */
  kv: KeyValue;
  prevKv?: KeyValue;
}

export interface WatchOptions {
  end?: Uint8Array;
  /**
   * The first revision to report. If it is 0 or absent, the watch starts after the current
   * revision.
   */
  startRevision?: number;
  prevKv?: boolean;
  /** Request progress notifications while the watch is idle. */
  progressNotify?: boolean;
  /**
   * Close the watch when its connection breaks, instead of resuming it. An etcd that was restored in
   * between has other contents under the same revisions.
   */
  closeOnDisconnect?: boolean;
  /** Called whenever the watch's connection breaks, or an attempt to reconnect fails. */
  onDisconnect?: () => void;
}

export interface WatchHandler {
  /** The watch is established. Events after this revision follow. */
  created?(revision: number): void;
  /** All events of one or more whole revisions, in order. */
  events(events: WatchEvent[], revision: number): void;
  /** All events up to this revision have been delivered. */
  progress?(revision: number): void;
  /**
   * The watch has ended. If that is due to compaction, `compacted` is the oldest available
   * revision.
   */
  closed(reason: { error?: Error; compacted?: number }): void;
}

export interface Watch {
  /** Requests a progress notification (WatchHandler.progress), even if the watch is not idle. */
  requestProgress(): void;
  /**
   * Whether progress requests are answered immediately. Otherwise they are emulated, which takes up
   * to 100 ms and adds load.
   */
  readonly hasImmediateProgress: boolean;
  cancel(): void;
}

/** Errors use etcd's messages, whichever implementation throws them. */
export class StoreError extends Error {
  readonly reason:
    | "compacted"
    | "future-revision"
    | "no-space"
    | "lease-not-found"
    | "unavailable"
    | "invalid"
    /** The request timed out in the member. A write may still be applied. */
    | "timeout"
    /** No response arrived in time. A write may still be applied. */
    | "deadline"
    /** The request was rejected because of load, and was not applied. */
    | "busy";
  constructor(reason: StoreError["reason"], message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "StoreError";
    this.reason = reason;
  }
}

/** An etcd member, as the queried member sees it. */
export interface StoreMember {
  /** The member ID in hexadecimal, as etcdctl shows it. */
  readonly id: string;
  /** The member's name, which is empty until the member has started. */
  readonly name: string;
  readonly role: "leader" | "follower" | "learner";
  /** The client URLs. */
  readonly urls: readonly string[];
  /** The latest round-trip time in milliseconds; may be absent for the queried member itself. */
  readonly latency?: number;
  /** Why the member is unreachable. */
  readonly problem?: string;
  /** What a reachable member reports, such as an alarm or that it has no leader. */
  readonly error?: string;
}

export interface StoreClient {
  /** Whether each call is a round trip over a connection, which is worth sharing. */
  readonly isRemote?: boolean;
  range(key: Uint8Array, options?: RangeOptions): Promise<RangeResult>;
  /** Runs a transaction, and resolves once its writes are durable. */
  txn(compare: Compare[], success: Op[], failure?: Op[]): Promise<TxnResult>;
  watch(key: Uint8Array, options: WatchOptions, handler: WatchHandler): Watch;
  /** Grants a lease for `ttl` seconds. If `id` is 0n or absent, the store chooses the ID. */
  leaseGrant(ttl: number, id?: bigint): Promise<{ id: bigint; ttl: number }>;
  leaseKeepAlive(id: bigint): Promise<{ ttl: number }>;
  leaseRevoke(id: bigint): Promise<void>;
  compact(revision: number, options?: { physical?: boolean }): Promise<void>;
  /** The current revision, database size in bytes, version and health errors. */
  status(): Promise<{ revision: number; dbSize: number; version: string; errors: string[] }>;
  /** The bytes in use and the quota. Absent or undefined for a store in this process. */
  space?(): Promise<StoreSpace | undefined>;
  /** Absent or empty for a store without members. */
  members?(): Promise<StoreMember[]>;
  close(): Promise<void>;
}

/** A store whose values may be in an outdated form, such as encrypted with an old key. */
export interface TransformingStore extends StoreClient {
  isOutdated(key: Uint8Array): Promise<boolean>;
  /** Retries decrypting the pairs that have a `decryptionError`. */
  decrypt(kvs: readonly KeyValue[]): Promise<KeyValue[]>;
}

/** In bytes. */
export interface StoreSpace {
  used: number;
  /** Undefined if etcd does not reveal it. */
  quota: number | undefined;
}
