// Generates random valid and invalid etcd requests for differential tests.
import type { MessageInitShape } from "@bufbuild/protobuf";
import type {
  CompactionRequestSchema,
  CompareSchema,
  DeleteRangeRequestSchema,
  LeaseGrantRequestSchema,
  LeaseRevokeRequestSchema,
  LeaseTimeToLiveRequestSchema,
  PutRequestSchema,
  RangeRequestSchema,
  RequestOpSchema,
  TxnRequestSchema,
  WatchCreateRequestSchema,
} from "../../rpc/gen/etcd/rpc_pb.ts";
import type { Random } from "../raft/sim/random.ts";

export type StoreRequest =
  | { kind: "range"; value: MessageInitShape<typeof RangeRequestSchema> }
  | { kind: "put"; value: MessageInitShape<typeof PutRequestSchema> }
  | { kind: "deleteRange"; value: MessageInitShape<typeof DeleteRangeRequestSchema> }
  | { kind: "txn"; value: MessageInitShape<typeof TxnRequestSchema> }
  | { kind: "compact"; value: MessageInitShape<typeof CompactionRequestSchema> }
  | { kind: "leaseGrant"; value: MessageInitShape<typeof LeaseGrantRequestSchema> }
  | { kind: "leaseRevoke"; value: MessageInitShape<typeof LeaseRevokeRequestSchema> }
  | { kind: "leaseTimeToLive"; value: MessageInitShape<typeof LeaseTimeToLiveRequestSchema> }
  | { kind: "leaseKeepAlive"; id: bigint }
  | { kind: "leaseLeases" };

/** The store's current range of revisions. */
export interface KnownRevisions {
  revision: number;
  compacted: number;
}

const encoder = new TextEncoder();
const bytes = (s: string) => encoder.encode(s);
/** Some keys are prefixes of others. */
export const someKeys = ["a", "aa", "ab", "b", "b\0", "ba", "c", "c\xff", "d"].map((k) =>
  Uint8Array.from(k, (c) => c.charCodeAt(0)),
);
const someValues = ["", "0", "1", "10", "2", "long ".repeat(20)].map(bytes);
const empty = new Uint8Array(0);
/** The end of an open-ended range. */
const fromKey = Uint8Array.of(0);
const someEnds = [fromKey, ...["a", "b", "c", "cc", "e"].map(bytes)];
const someLeases = [1n, 2n, 3n, 0x7fff_ffff_ffff_ffffn];
const NO_LEASE = 99n;

const weights = {
  range: 24,
  put: 30,
  deleteRange: 8,
  txn: 24,
  compact: 3,
  leaseGrant: 4,
  leaseRevoke: 2,
  leaseTimeToLive: 3,
  leaseKeepAlive: 2,
  leaseLeases: 1,
};

export class Requests {
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  next(known: KnownRevisions): StoreRequest {
    const kind = this.#random.weighted(weights);
    switch (kind) {
      case "range":
        return { kind, value: this.#range(known) };
      case "put":
        return { kind, value: this.#put() };
      case "deleteRange":
        return { kind, value: this.#delete() };
      case "txn":
        return { kind, value: this.#txn(known, 0) };
      case "compact":
        return { kind, value: { revision: this.#revision(known), physical: true } };
      case "leaseGrant":
        return {
          kind,
          value: {
            ID: this.#random.pick(someLeases),
            TTL: this.#random.pick([600n, 601n, 9_000_000_000n, 9_000_000_001n]),
          },
        };
      case "leaseRevoke":
        return { kind, value: { ID: this.#lease() } };
      case "leaseTimeToLive":
        return { kind, value: { ID: this.#lease(), keys: this.#random.chance(0.7) } };
      case "leaseKeepAlive":
        return { kind, id: this.#lease() };
      case "leaseLeases":
        return { kind };
    }
  }

  /** Generates a watch request. It may filter out puts or deletes, but never both. */
  watch({ revision }: KnownRevisions): MessageInitShape<typeof WatchCreateRequestSchema> {
    const random = this.#random;
    const startRevision = random.pick([
      0,
      0,
      1,
      2,
      ...Array.from({ length: 8 }, () => random.below(revision + 3)),
    ]);
    return {
      key: this.#key(),
      rangeEnd: this.#end(),
      startRevision: BigInt(startRevision),
      filters: random.pick([[], [], [0], [1]]),
      prevKv: random.chance(0.5),
      fragment: random.chance(0.3),
      // Use no explicit ID with a start revision: the watch may be canceled as compacted, which
      // frees its ID at an unpredictable time.
      watchId: startRevision === 0 ? random.pick([0n, 0n, 1000n, 1001n]) : 0n,
    };
  }

  #key(): Uint8Array {
    return this.#random.chance(0.02) ? empty : this.#random.pick(someKeys);
  }

  #end(): Uint8Array {
    return this.#random.chance(0.4) ? this.#random.pick(someEnds) : empty;
  }

  #lease(): bigint {
    return this.#random.chance(0.1)
      ? this.#random.pick([NO_LEASE, 0n, -1n])
      : this.#random.pick(someLeases);
  }

  /** Usually returns an existing revision. */
  #revision({ revision, compacted }: KnownRevisions): bigint {
    const random = this.#random;
    if (random.chance(0.15))
      return BigInt(random.pick([-1, 0, 1, compacted - 1, revision + 1, revision + 1000]));
    return BigInt(
      random.pick([
        compacted,
        compacted + 1,
        revision,
        revision - random.below(Math.max(1, revision - compacted)),
      ]),
    );
  }

  #bound({ revision }: KnownRevisions): bigint {
    return this.#random.chance(0.9) ? 0n : BigInt(this.#random.below(revision + 2) - 1);
  }

  #range(known: KnownRevisions): MessageInitShape<typeof RangeRequestSchema> {
    const random = this.#random;
    return {
      key: this.#key(),
      rangeEnd: this.#end(),
      limit: BigInt(random.pick([0, 0, 0, 1, 2, 3, 100, -1])),
      revision: random.chance(0.6) ? 0n : this.#revision(known),
      sortOrder: random.pick([0, 0, 1, 2]),
      sortTarget: random.below(5),
      serializable: random.chance(0.3),
      keysOnly: random.chance(0.2),
      countOnly: random.chance(0.15),
      minModRevision: this.#bound(known),
      maxModRevision: this.#bound(known),
      minCreateRevision: this.#bound(known),
      maxCreateRevision: this.#bound(known),
    };
  }

  #put(): MessageInitShape<typeof PutRequestSchema> {
    const random = this.#random;
    const ignoreValue = random.chance(0.05);
    return {
      key: this.#key(),
      value: random.pick(someValues),
      // Whether etcd reports a missing key or a missing lease first depends on whether the put is
      // in a transaction.
      lease: ignoreValue || random.chance(0.7) ? 0n : this.#lease(),
      prevKv: random.chance(0.4),
      ignoreValue,
      ignoreLease: random.chance(0.05),
    };
  }

  #delete(): MessageInitShape<typeof DeleteRangeRequestSchema> {
    return { key: this.#key(), rangeEnd: this.#end(), prevKv: this.#random.chance(0.5) };
  }

  /** Avoids open-ended ranges: Debian's etcd panics if a put with ignoreValue follows one. */
  #deleteInTxn(): MessageInitShape<typeof DeleteRangeRequestSchema> {
    const value = this.#delete();
    return value.rangeEnd === fromKey ? { ...value, rangeEnd: someEnds.at(-1) } : value;
  }

  #txn(known: KnownRevisions, depth: number): MessageInitShape<typeof TxnRequestSchema> {
    const random = this.#random;
    const ops = (limit: number) =>
      Array.from({ length: random.below(limit + 1) }, () => this.#op(known, depth));
    return {
      compare: Array.from({ length: random.below(3) }, () => this.#compare(known)),
      success: ops(3),
      failure: ops(2),
    };
  }

  #op(known: KnownRevisions, depth: number): MessageInitShape<typeof RequestOpSchema> {
    const kind = this.#random.weighted({
      put: 5,
      range: 4,
      delete: 2,
      txn: depth < 2 ? 2 : 0,
      nothing: 0.05,
    });
    switch (kind) {
      case "put":
        return { request: { case: "requestPut", value: this.#put() } };
      case "range":
        return { request: { case: "requestRange", value: this.#range(known) } };
      case "delete":
        return { request: { case: "requestDeleteRange", value: this.#deleteInTxn() } };
      case "txn":
        return { request: { case: "requestTxn", value: this.#txn(known, depth + 1) } };
      case "nothing":
        return { request: { case: undefined } };
    }
  }

  #compare(known: KnownRevisions): MessageInitShape<typeof CompareSchema> {
    const random = this.#random;
    const number = () =>
      BigInt(random.pick([0, 1, 2, known.revision, random.below(known.revision + 1)]));
    const [target, name] = random.pick([
      [0, "version"],
      [1, "createRevision"],
      [2, "modRevision"],
      [4, "lease"],
      [3, "value"],
    ] as const);
    const targetUnion =
      name === "value"
        ? { case: name, value: random.pick(someValues) }
        : { case: name, value: name === "lease" ? this.#lease() : number() };
    return {
      result: random.below(4),
      target,
      key: this.#key(),
      rangeEnd: random.chance(0.2) ? this.#end() : empty,
      targetUnion,
    };
  }
}
