// The etcd v3 data model as the state machine sees it. The operations extend
// those of client/etcd/store-client.ts, so that a client's own objects pass through unchanged.
import type {
  Compare as ClientCompare,
  Op as ClientOp,
  KeyValue,
  RangeOptions,
} from "../../client/etcd/store-client.ts";
import { Buffer } from "../../platform/buffer.ts";
import { Block } from "./block.ts";
import { keyBytes, keyText } from "./key.ts";

export interface RangeRequest extends RangeOptions {
  key: Uint8Array;
  /** With `pageOnly`, only the first `limit` + 1 keys are sorted. */
  sort?: {
    target: "key" | "version" | "create" | "mod" | "value";
    descending: boolean;
    pageOnly?: boolean;
  };
  minModRevision?: number;
  maxModRevision?: number;
  minCreateRevision?: number;
  maxCreateRevision?: number;
}

export interface PutRequest {
  key: Uint8Array;
  value: Uint8Array;
  /** The lease to attach. 0n or absent means no lease. */
  lease?: bigint;
  prevKv?: boolean;
  /** Keep the key's current value or lease. The key must exist. */
  ignoreValue?: boolean;
  ignoreLease?: boolean;
}

/** A put whose value is a slice of the request's bytes. The store retains them without copying. */
export class PutInPlace implements PutRequest {
  readonly type = "put";
  /** The key as a Latin-1 string. */
  readonly keyString: string;
  /** The value is `bytes` from `valueStart` to `valueEnd`. */
  readonly bytes: Uint8Array;
  readonly valueStart: number;
  readonly valueEnd: number;
  readonly lease: bigint;
  readonly prevKv: boolean;
  readonly ignoreValue: boolean;
  readonly ignoreLease: boolean;

  constructor(
    keyString: string,
    bytes: Uint8Array,
    valueStart: number,
    valueEnd: number,
    lease: bigint,
    flags: PutFlags = noFlags,
  ) {
    this.keyString = keyString;
    this.bytes = bytes;
    this.valueStart = valueStart;
    this.valueEnd = valueEnd;
    this.lease = lease;
    this.prevKv = flags.prevKv;
    this.ignoreValue = flags.ignoreValue;
    this.ignoreLease = flags.ignoreLease;
  }

  get key(): Uint8Array {
    return keyBytes(this.keyString);
  }

  get value(): Uint8Array {
    return this.bytes.subarray(this.valueStart, this.valueEnd);
  }
}

/** Returns a put's key as a Latin-1 string. */
export const keyOfPut = (put: PutRequest): string =>
  put instanceof PutInPlace ? put.keyString : keyText(put.key);

export interface PutFlags {
  prevKv: boolean;
  ignoreValue: boolean;
  ignoreLease: boolean;
}

const noFlags: PutFlags = { prevKv: false, ignoreValue: false, ignoreLease: false };

export interface DeleteRequest {
  key: Uint8Array;
  end?: Uint8Array;
  prevKv?: boolean;
}

/** With `end`, the comparison must hold for every key of the range. */
export type Compare = ClientCompare & { end?: Uint8Array };

export interface TxnRequest {
  compare: readonly Compare[];
  success: readonly Op[];
  failure: readonly Op[];
}

export type Op =
  | ClientOp
  | ({ type: "range" } & RangeRequest)
  | ({ type: "put" } & PutRequest)
  | ({ type: "delete" } & DeleteRequest)
  | ({ type: "txn" } & TxnRequest);

export interface MvccRangeResult {
  revision: number;
  kvs: Version[];
  count: number;
  more: boolean;
}

export interface MvccTxnResult {
  revision: number;
  succeeded: boolean;
  results: MvccOpResult[];
}

export type MvccOpResult =
  | ({ type: "range" } & MvccRangeResult)
  | { type: "put"; revision: number; prevKv?: Version }
  | { type: "delete"; revision: number; deleted: number; prevKvs: Version[] }
  | ({ type: "txn" } & MvccTxnResult);

export const noBytes = new Uint8Array(0);
export const NO_LEASE = 0n;

type BufferMethods = {
  copy(this: Uint8Array, target: Uint8Array, offset: number, start: number, end: number): number;
  compare(
    this: Uint8Array,
    other: Uint8Array,
    otherStart: number,
    otherEnd: number,
    start: number,
    end: number,
  ): number;
};
const { compare, copy } = Buffer.prototype as unknown as BufferMethods;

/**
 * One version of a key, or a tombstone (version 0). Its value may be a slice of a larger buffer,
 * such as the request or a block.
 */
export class Version implements KeyValue {
  /** The key as a Latin-1 string. */
  readonly keyString: string;
  /** Holds the value. Only moveValue() changes it. */
  source: Uint8Array | Block<Version>;
  #valueStart: number;
  readonly valueLength: number;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: bigint;
  /** Position among the changes of one revision, from 0. */
  readonly subRevision: number;
  #key: Uint8Array | undefined;

  constructor(
    key: Uint8Array | string,
    bytes: Uint8Array,
    createRevision: number,
    modRevision: number,
    version: number,
    lease: bigint,
    subRevision: number,
    valueStart = 0,
    valueEnd = bytes.length,
  ) {
    if (typeof key === "string") this.keyString = key;
    else {
      this.keyString = keyText(key);
      this.#key = key;
    }
    this.source = bytes;
    this.#valueStart = valueStart;
    this.valueLength = valueEnd - valueStart;
    this.createRevision = createRevision;
    this.modRevision = modRevision;
    this.version = version;
    this.lease = lease;
    this.subRevision = subRevision;
  }

  get key(): Uint8Array {
    if (this.source instanceof Block) return keyBytes(this.keyString);
    this.#key ??= keyBytes(this.keyString);
    return this.#key;
  }

  /** Shares the key bytes of another version of the same key. */
  withKeyOf(other: Version): this {
    this.#key = other.#key;
    return this;
  }

  /**
   * May create a subarray, which makes the engine allocate a lasting ArrayBuffer that slows every
   * GC. Code that visits all versions should use valueBytes() or copyValue().
   */
  get value(): Uint8Array {
    const { source, valueLength } = this;
    // A subarray of a block would keep the whole decompressed block in memory.
    if (source instanceof Block) return this.valueBytes();
    return valueLength === source.length
      ? source
      : source.subarray(this.#valueStart, this.#valueStart + valueLength);
  }

  /**
   * Returns the value without creating a subarray view. Copies the value if it is only part of its
   * source.
   */
  valueBytes(): Uint8Array {
    const { source, valueLength } = this;
    if (!(source instanceof Block) && valueLength === source.length) return source;
    const value = new Uint8Array(valueLength);
    this.copyValue(value, 0);
    return value;
  }

  /** Copies the value into `target` at `offset`, and returns its length. */
  copyValue(target: Uint8Array, offset: number): number {
    const bytes = this.#sourceBytes();
    return copy.call(bytes, target, offset, this.#valueStart, this.#valueStart + this.valueLength);
  }

  /** Compares the value with bytes as memcmp does: negative, zero or positive. */
  compareValue(bytes: Uint8Array): number {
    return compare.call(
      this.#sourceBytes(),
      bytes,
      0,
      bytes.length,
      this.#valueStart,
      this.#valueStart + this.valueLength,
    );
  }

  /** Switches to a source that has the same value at `offset`, and frees the cached key bytes. */
  moveValue(source: Uint8Array | Block<Version>, offset: number): void {
    this.source = source;
    this.#valueStart = offset;
    this.#key = undefined;
  }

  /** May move the value, so read `#valueStart` afterwards. */
  #sourceBytes(): Uint8Array {
    const { source } = this;
    return source instanceof Block ? (source.read() ?? this.#sourceBytes()) : source;
  }
}

export const byKey = (a: Version, b: Version): number =>
  a.keyString < b.keyString ? -1 : a.keyString > b.keyString ? 1 : 0;

export const tombstone = (previous: Version, revision: number, subRevision: number) =>
  new Version(previous.keyString, noBytes, 0, revision, 0, NO_LEASE, subRevision).withKeyOf(
    previous,
  );

/** All watchers share the same event object. */
export interface Event {
  readonly type: "put" | "delete";
  readonly kv: Version;
  /** May be dropped once it is compacted. */
  prevKv?: Version;
}
