// Implements Maintenance.Snapshot, which streams the backend file followed by its SHA-256.
import { createHash } from "node:crypto";
import { SnapshotResponseSchema } from "../../rpc/gen/etcd/rpc_pb.ts";
import { create, toBinary } from "../../rpc/model/protobuf.ts";
import type { RawCall } from "../../rpc/model/raw.ts";
import { raw } from "../../rpc/model/service.ts";
import { rpcError } from "../model/rpc-errors.ts";
import { VERSION } from "../model/version.ts";
import type { ServerContext } from "./context.ts";

const CHUNK_BYTES = 64 * 1024;

export const snapshotMethod = (context: ServerContext) =>
  raw((call) => {
    let wake: (() => void) | undefined;
    return {
      message() {},
      requestsEnd: () => {
        const { metrics } = context.member;
        const sent = metrics.timed(metrics.backendSnapshot, () =>
          send(context, call, () => new Promise((resolve) => (wake = resolve))),
        );
        return sent.catch((error) => {
          throw rpcError(error);
        });
      },
      drained: () => wake?.(),
      canceled: () => wake?.(),
    };
  });

/** Returns this member's record for a backup. */
export const localMemberOf = ({ member, name, peerUrls, clientUrls }: ServerContext) => ({
  id: member.identity.memberId,
  name,
  peerUrls,
  clientUrls,
  isLearner: false,
});

async function send(
  context: ServerContext,
  call: RawCall,
  drained: () => Promise<void>,
): Promise<void> {
  // Loaded on first use.
  const { backupOf } = await import("../backup/backup.ts");
  using _values = context.member.state.mvcc.compressor?.hold();
  const file = await backupOf(context.member, localMemberOf(context));
  const hash = createHash("sha256");
  const message = new MessageBuffer();
  let remaining = file.size;
  for (const chunk of file.chunks()) {
    hash.update(chunk);
    for (let at = 0; at < chunk.length; at += CHUNK_BYTES) {
      const blob = chunk.subarray(at, at + CHUNK_BYTES);
      remaining -= blob.length;
      if (call.finished) return;
      if (!call.send(message.encode(remaining, blob))) await drained();
      // Yield after each chunk, so that other calls run and the connection's buffer stays small.
      await new Promise((resolve) => setImmediate(resolve));
    }
  }
  if (call.finished) return;
  call.send(
    toBinary(
      SnapshotResponseSchema,
      create(SnapshotResponseSchema, { blob: hash.digest(), version: VERSION }),
    ),
  );
  call.end();
}

const varint = (n: number): number[] =>
  n < 0x80 ? [n] : [(n % 0x80) | 0x80, ...varint(Math.floor(n / 0x80))];

/** Encodes each etcdserverpb.SnapshotResponse into the same buffer. */
class MessageBuffer {
  readonly #bytes = new Uint8Array(CHUNK_BYTES + 64);
  readonly #tail = [0x22, VERSION.length, ...new TextEncoder().encode(VERSION)];

  encode(remaining: number, blob: Uint8Array): Uint8Array {
    const head = [0x10, ...varint(remaining), 0x1a, ...varint(blob.length)];
    this.#bytes.set(head);
    this.#bytes.set(blob, head.length);
    this.#bytes.set(this.#tail, head.length + blob.length);
    return this.#bytes.subarray(0, head.length + blob.length + this.#tail.length);
  }
}
