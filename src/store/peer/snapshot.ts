// Streams a snapshot to a member that is too far behind: its metadata first, and then the file in
// chunks. The receiver writes a temporary file, which is only installed once it is complete and
// Raft accepts it.
import { closeSync, openSync, read } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { promisify } from "node:util";
import { copyBytes } from "../../platform/bytes.ts";
import { fdatasync } from "../../platform/durable.ts";
import type { Histogram } from "../../platform/metrics.ts";
import {
  type Raft,
  type SnapshotChunk,
  SnapshotMetaSchema,
} from "../../rpc/gen/kubun/store/raft_pb.ts";
import { fromBinary, toBinary } from "../../rpc/model/protobuf.ts";
import { type Client, Code, RpcError } from "../../rpc/model/types.ts";
import type { SnapshotMeta } from "../raft/entry.ts";
import type { InstallSnapshot } from "../raft/messages.ts";
import { decodeMeta, encodeMeta } from "../raft/wire.ts";
import { partialSnapshotPath, receivedPath, verifySnapshot, writeAll } from "../snapshot/file.ts";
import { crc32c } from "../wal/crc32c.ts";
import type { Identity } from "../wal/format.ts";

const CHUNK = 256 * 1024;

export interface SnapshotSource {
  /** Returns the newest snapshot's file, taking a new snapshot if it is too old or damaged. */
  snapshot(): Promise<{ path: string; meta: SnapshotMeta }>;
  snapshotFailed(to: bigint, error: unknown): void;
}

/** Resolves when the other member has stored the snapshot. Rejects with RpcError. */
export async function sendSnapshot(
  raft: Client<typeof Raft>,
  source: SnapshotSource,
  { clusterId, memberId, to, term }: Identity & { to: bigint; term: number },
): Promise<void> {
  const { path, meta } = await source.snapshot();
  // An open file stays readable if a newer snapshot replaces it.
  const fd = openSync(path, "r");
  async function* chunks() {
    const head = {
      clusterId,
      from: memberId,
      to,
      term: BigInt(term),
      meta: fromBinary(SnapshotMetaSchema, encodeMeta(meta)),
    };
    yield { part: { case: "head" as const, value: head } };
    let bytes = 0;
    let crc: number | undefined;
    for (;;) {
      const chunk = new Uint8Array(CHUNK);
      const { bytesRead: n } = await promisify(read)(fd, chunk, 0, CHUNK, bytes);
      if (n === 0) break;
      bytes += n;
      crc = crc32c(chunk, 0, n, crc);
      yield { part: { case: "data" as const, value: chunk.subarray(0, n) } };
    }
    yield { part: { case: "end" as const, value: { bytes: BigInt(bytes), crc32c: crc ?? 0 } } };
  }
  try {
    await raft.installSnapshot(chunks());
  } finally {
    closeSync(fd);
  }
}

/**
 * Receives a snapshot into `dir`, and returns the message for Raft. Throws RpcError if it is
 * incomplete or corrupt.
 */
export async function receiveSnapshot(
  dir: string,
  local: Identity,
  chunks: AsyncIterable<SnapshotChunk>,
  fsyncDuration: Histogram,
): Promise<InstallSnapshot> {
  const temporary = partialSnapshotPath(dir);
  const fd = openSync(temporary, "w", 0o600);
  let message: InstallSnapshot | undefined;
  let bytes = 0;
  let crc: number | undefined;
  let isComplete = false;
  try {
    for await (const { part } of chunks) {
      if (part.case === "head") {
        const { clusterId, from, to, term, meta } = part.value;
        if (!meta) throw rejection("its header is invalid");
        if (clusterId !== local.clusterId || to !== local.memberId)
          throw rejection("it is for another member");
        message = {
          type: "snapshot",
          from,
          to,
          term: Number(term),
          meta: decodeMeta(toBinary(SnapshotMetaSchema, meta)),
        };
      } else if (part.case === "data") {
        // The message's buffer may be reused during the write.
        const data = copyBytes(part.value);
        await writeAll(fd, data);
        bytes += data.length;
        crc = crc32c(data, 0, undefined, crc);
      } else if (part.case === "end") {
        if (Number(part.value.bytes) !== bytes || part.value.crc32c !== (crc ?? 0))
          throw rejection("it is corrupt");
        isComplete = true;
      }
    }
    if (!isComplete || !message) throw rejection("it is truncated");
    const start = performance.now();
    // Syncing may write megabytes, so it must not block the event loop.
    await fdatasync(fd);
    fsyncDuration.observe((performance.now() - start) / 1000);
    // The transfer's checksum does not cover damage on either disk.
    await verifySnapshot(temporary).catch((error: Error) => {
      throw rejection(error.message);
    });
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  } finally {
    closeSync(fd);
  }
  await rename(temporary, receivedPath(dir, message.meta));
  return message;
}

const rejection = (reason: string) => new RpcError(Code.DataLoss, `snapshot rejected: ${reason}`);
