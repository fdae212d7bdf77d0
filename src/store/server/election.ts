// The Election service. Candidates form a queue, and the oldest is the leader.
import { Election, type LeaderKey } from "../../rpc/gen/etcd/election_pb.ts";
import { service } from "../../rpc/model/service.ts";
import type { HandlerContext } from "../../rpc/model/types.ts";
import type { MvccTxnResult, Version } from "../mvcc/types.ts";
import { header, type ServerContext } from "./context.ts";
import {
  enqueueTxn,
  kvsOf,
  type QueueEntry,
  unknownError,
  WaiterQueue,
  withConcurrencyErrors,
} from "./queue.ts";

export function electionService(context: ServerContext) {
  const leader = (kv: Version, revision: number) => ({
    header: header(context, revision),
    kv: message(kv),
  });

  return service(Election, {
    campaign: (r, call) =>
      withConcurrencyErrors(async () => {
        const queue = new WaiterQueue(context, call, r.name);
        const lease = await queue.lease(r.lease);
        const answer = await queue.write(enqueueTxn(queue, lease, r.value));
        const [before] = answer.succeeded ? [] : kvsOf(answer, 0);
        const entry: QueueEntry = {
          key: queue.keyOf(lease),
          lease,
          revision: before?.createRevision ?? answer.revision,
        };
        try {
          if (before && Buffer.compare(before.value, r.value) !== 0)
            await proclaim(queue, entry, r.value);
          await queue.waitUntilFirst(entry.revision - 1);
        } catch (error) {
          await queue.removeEntry(entry);
          throw error;
        }
        return {
          header: header(context, answer.revision),
          leader: { name: r.name, key: entry.key, rev: BigInt(entry.revision), lease },
        };
      }),

    proclaim: (r, call) =>
      withConcurrencyErrors(async () => {
        const { queue, entry } = entryOfLeaderKey(context, call, r.leader);
        const answer = await proclaim(queue, entry, r.value);
        return { header: header(context, answer.revision) };
      }),

    leader: (r, call) =>
      withConcurrencyErrors(async () => {
        const queue = new WaiterQueue(context, call, r.name);
        const { revision, kvs } = await queue.read(queue.oldestKeyRequest);
        if (!kvs[0]) throw unknownError("election: no leader");
        return leader(kvs[0], revision);
      }),

    async *observe(r, call) {
      const queue = new WaiterQueue(context, call, r.name);
      for (;;) {
        const found = await withConcurrencyErrors(() => queue.read(queue.oldestKeyRequest));
        let kv = found.kvs[0];
        let from = found.revision + 1;
        if (!kv) {
          kv = await firstPut(queue, found.revision + 1);
          if (!kv) continue;
          from = kv.modRevision + 1;
        }
        yield leader(kv, from - 1);
        for await (const { put, kv: changed } of flat(queue.watch(kv.key, undefined, from))) {
          if (!put) break;
          yield leader(changed, changed.modRevision);
        }
      }
    },

    resign: (r, call) =>
      withConcurrencyErrors(async () => {
        const { queue, entry } = entryOfLeaderKey(context, call, r.leader);
        const answer = await queue.write({
          compare: [{ key: entry.key, op: "=", target: "createRevision", value: entry.revision }],
          success: [{ type: "delete", key: entry.key }],
          failure: [],
        });
        return { header: header(context, answer.revision) };
      }),
  });
}

const message = ({ key, value, createRevision, modRevision, version, lease }: Version) => ({
  key,
  value,
  lease,
  createRevision: BigInt(createRevision),
  modRevision: BigInt(modRevision),
  version: BigInt(version),
});

function entryOfLeaderKey(
  context: ServerContext,
  call: HandlerContext,
  leader: LeaderKey | undefined,
): { queue: WaiterQueue; entry: QueueEntry } {
  if (!leader) throw unknownError('"leader" field must be provided');
  return {
    queue: new WaiterQueue(context, call, leader.name),
    entry: { key: leader.key, lease: leader.lease, revision: Number(leader.rev) },
  };
}

async function proclaim(
  queue: WaiterQueue,
  { key, lease, revision }: QueueEntry,
  value: Uint8Array,
): Promise<MvccTxnResult> {
  const answer = await queue.write({
    compare: [{ key, op: "=", target: "createRevision", value: revision }],
    success: [{ type: "put", key, value, lease }],
    failure: [],
  });
  if (!answer.succeeded) throw unknownError("election: not leader");
  return answer;
}

/**
 * Waits for the first put in the queue from this revision on. Returns undefined if the revision was
 * compacted.
 */
async function firstPut(queue: WaiterQueue, from: number): Promise<Version | undefined> {
  for await (const { put, kv } of flat(queue.watch(queue.range.key, queue.range.end, from)))
    if (put) return kv;
  return undefined;
}

async function* flat<T>(batches: AsyncIterable<readonly T[]>): AsyncGenerator<T> {
  for await (const batch of batches) yield* batch;
}
