// The queue behind locks and elections (etcd's client/v3/concurrency). Keys "NAME/LEASE" are
// ordered by create revision. The oldest is the owner, and each of the others waits until those
// before it are deleted.
import { Code, type HandlerContext, RpcError } from "../../rpc/model/types.ts";
import { rpcError } from "../model/rpc-errors.ts";
import { checkTxn } from "../mvcc/check.ts";
import { Refused } from "../mvcc/errors.ts";
import {
  type MvccTxnResult,
  noBytes,
  type Op,
  type TxnRequest,
  type Version,
} from "../mvcc/types.ts";
import { authorizeTxn } from "../state/check.ts";
import type { ServerContext } from "./context.ts";

/** The TTL in seconds of the lease that is created for a request without one. */
const DEFAULT_TTL = 60;
/** The watcher is paused at this many undelivered batches. */
const MAX_PENDING_BATCHES = 1024;
const encoder = new TextEncoder();

export interface QueueEntry {
  key: Uint8Array;
  lease: bigint;
  /** The create revision, which orders the queue. */
  revision: number;
}

/** Returns a gRPC error with the code Unknown. */
export const unknownError = (message: string) => new RpcError(Code.Unknown, message);

/**
 * Reports errors with the code Unknown, as etcd's lock and election servers do, except for a
 * stopping store.
 */
export async function withConcurrencyErrors<T>(run: () => Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    if (error instanceof Refused && error.reason !== "unavailable")
      throw unknownError(error.message);
    throw rpcError(error);
  }
}

/** Accesses a lock's or an election's queue with one client's permissions. */
export class WaiterQueue {
  readonly prefix: Uint8Array;
  readonly #context: ServerContext;
  readonly #call: HandlerContext;

  constructor(context: ServerContext, call: HandlerContext, name: Uint8Array) {
    this.#context = context;
    this.#call = call;
    this.prefix = Buffer.concat([name, encoder.encode("/")]);
  }

  /** The request for the oldest key. */
  get oldestKeyRequest(): Op {
    return {
      type: "range",
      ...this.#range,
      limit: 1,
      sort: { target: "create", descending: false },
    } as Op;
  }

  /** Returns `id`, or grants a lease if it is 0. */
  async lease(id: bigint): Promise<bigint> {
    if (id !== 0n) return id;
    const { authenticator, member } = this.#context;
    return (
      await authenticator.runAsCaller(this.#call, (authInfo) =>
        member.grantLease(DEFAULT_TTL, 0n, authInfo),
      )
    ).id;
  }

  /**
   * Returns the key "NAME/LEASE". The lease ID is in signed hexadecimal, as Go's %x formats an
   * int64.
   */
  keyOf(lease: bigint): Uint8Array {
    const id = BigInt.asIntN(64, lease);
    return Buffer.concat([this.prefix, encoder.encode(id.toString(16))]);
  }

  /** Runs a write transaction with the client's permissions. */
  write(txn: TxnRequest): Promise<MvccTxnResult> {
    const { authenticator, member, maxTxnOps } = this.#context;
    // Validate the transaction, because its keys and values come from the client.
    checkTxn(txn, maxTxnOps);
    return authenticator.runAsCaller(this.#call, (authInfo) =>
      member.propose({ type: "txn", authInfo, ...txn }),
    );
  }

  /** Runs a linearizable read with the client's permissions. */
  async read(op: Op): Promise<{ revision: number; kvs: Version[] }> {
    const { authenticator, member } = this.#context;
    const txn = { compare: [], success: [op], failure: [] };
    const answer = await authenticator.runAsCaller(this.#call, async (authInfo) => {
      await member.consensus.readBarrier();
      const { auth, lessor } = member.state;
      if (auth.enabled) authorizeTxn(auth, lessor, authInfo, txn);
      return member.state.read(txn);
    });
    return { revision: answer.revision, kvs: kvsOf(answer, 0) };
  }

  /**
   * Resolves once all keys in the queue with a create revision of at most `upTo` have been deleted.
   */
  async waitUntilFirst(upTo: number): Promise<void> {
    // A maxCreateRevision of 0 would mean no limit.
    while (upTo > 0) {
      const { revision, kvs } = await this.read({
        type: "range",
        ...this.#range,
        limit: 1,
        sort: { target: "create", descending: true },
        maxCreateRevision: upTo,
      } as Op);
      if (!kvs[0]) return;
      await this.#waitForDeletion(kvs[0].key, revision + 1);
    }
  }

  /** Deletes an abandoned key, regardless of the client's current permissions. */
  async removeEntry({ key, revision }: QueueEntry): Promise<void> {
    await this.#context.member.propose({
      type: "txn",
      compare: [{ key, op: "=", target: "createRevision", value: revision }],
      success: [{ type: "delete", key }],
      failure: [],
    });
  }

  /**
   * Yields the keys' events by revision, until the call or the store ends, or the revision is
   * compacted.
   */
  async *watch(
    key: Uint8Array,
    end: Uint8Array | undefined,
    startRevision: number,
  ): AsyncGenerator<{ put: boolean; kv: Version }[]> {
    const { watches } = this.#context.member;
    const { signal } = this.#call;
    let batches: { put: boolean; kv: Version }[][] = [];
    let ended: { error?: unknown } | undefined;
    let wake: (() => void) | undefined;
    const finish = (error?: unknown) => {
      ended ??= { error };
      wake?.();
    };
    const watcher = watches.add(
      { key, end, startRevision },
      {
        events: (events) => {
          batches.push(events.map((e) => ({ put: e.type === "put", kv: e.kv })));
          if (batches.length >= MAX_PENDING_BATCHES) watches.pause(watcher);
          wake?.();
        },
        compacted: () => finish(),
        closed: (error) => finish(rpcError(error)),
      },
    );
    const canceled = () => finish(new RpcError(Code.Canceled, "context canceled"));
    signal.addEventListener("abort", canceled, { once: true });
    if (signal.aborted) canceled();
    try {
      for (;;) {
        const ready = batches;
        batches = [];
        yield* ready;
        if (ready.length >= MAX_PENDING_BATCHES) watches.resume(watcher);
        if (batches.length > 0) continue;
        if (ended) {
          if (ended.error !== undefined) throw ended.error;
          return;
        }
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      }
    } finally {
      signal.removeEventListener("abort", canceled);
      watches.remove(watcher);
    }
  }

  get range(): { key: Uint8Array; end: Uint8Array } {
    return this.#range;
  }

  get #range() {
    // The range end is the prefix with its last byte incremented: "/" (0x2f) becomes "0" (0x30).
    const end = Uint8Array.from(this.prefix);
    end[end.length - 1] = 0x30;
    return { key: this.prefix, end };
  }

  async #waitForDeletion(key: Uint8Array, from: number): Promise<void> {
    for await (const events of this.watch(key, undefined, from))
      if (events.some((e) => !e.put)) return;
  }
}

/** Returns the result of the nth operation, which is a range. */
export function kvsOf(answer: MvccTxnResult, n: number): Version[] {
  const result = answer.results[n];
  return result?.type === "range" ? (result.kvs as Version[]) : [];
}

/** Builds the transaction that creates this lease's key, or reads it if it exists. */
export function enqueueTxn(
  queue: WaiterQueue,
  lease: bigint,
  value: Uint8Array = noBytes,
): TxnRequest {
  const key = queue.keyOf(lease);
  return {
    compare: [{ key, op: "=", target: "createRevision", value: 0 }],
    success: [{ type: "put", key, value, lease }, queue.oldestKeyRequest],
    failure: [{ type: "range", key }, queue.oldestKeyRequest],
  };
}
