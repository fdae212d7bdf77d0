// The Lock service. Waiters form a queue of keys, and the oldest holds the lock.
import { Lock } from "../../rpc/gen/etcd/lock_pb.ts";
import { service } from "../../rpc/model/service.ts";
import type { MvccOpResult } from "../mvcc/types.ts";
import { header, type ServerContext } from "./context.ts";
import {
  enqueueTxn,
  kvsOf,
  type QueueEntry,
  unknownError,
  WaiterQueue,
  withConcurrencyErrors,
} from "./queue.ts";

export function lockService(context: ServerContext) {
  return service(Lock, {
    lock: (r, call) =>
      withConcurrencyErrors(async () => {
        const queue = new WaiterQueue(context, call, r.name);
        const lease = await queue.lease(r.lease);
        const answer = await queue.write(enqueueTxn(queue, lease));
        const revision = answer.succeeded ? answer.revision : kvsOf(answer, 0)[0]!.createRevision;
        const entry: QueueEntry = { key: queue.keyOf(lease), lease, revision };
        const [holder] = kvsOf(answer, 1);
        if (!holder || holder.createRevision === revision)
          return { header: header(context, answer.revision), key: entry.key };
        try {
          await queue.waitUntilFirst(revision - 1);
        } catch (error) {
          await queue.removeEntry(entry);
          throw error;
        }
        // The lease may have expired during the wait.
        const current = await queue.read({ type: "range", key: entry.key });
        if (current.kvs.length === 0) throw unknownError("mutex: session is expired");
        return { header: header(context, current.revision), key: entry.key };
      }),

    unlock: ({ key }, call) =>
      withConcurrencyErrors(async () => {
        const answer = await new WaiterQueue(context, call, key).write({
          compare: [],
          success: [{ type: "delete", key }],
          failure: [],
        });
        return {
          header: header(
            context,
            (answer.results[0] as Extract<MvccOpResult, { type: "delete" }>).revision,
          ),
        };
      }),
  });
}
