// Tests snapshot transfers between members.
import { expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Raft, SnapshotChunk } from "../../rpc/gen/kubun/store/raft_pb.ts";
import { type Client, RpcError } from "../../rpc/model/types.ts";
import { MemberMetrics } from "../model/metrics.ts";
import type { SnapshotMeta } from "../raft/entry.ts";
import { receivedPath, writeSnapshot } from "../snapshot/file.ts";
import { receiveSnapshot, sendSnapshot } from "./snapshot.ts";

const CLUSTER = 7n;
const ownIds = { clusterId: CLUSTER, memberId: 2n };
const CHUNK = 256 * 1024;

function temporary() {
  const dir = mkdtempSync(join(tmpdir(), "kubun-received-"));
  return { dir, [Symbol.dispose]: () => rmSync(dir, { recursive: true, force: true }) };
}

const metaOf = (index: number): SnapshotMeta => ({
  index,
  term: 3,
  configuration: {
    voters: [1n, 2n],
    outgoing: [],
    learners: [],
    learnersNext: [],
    autoLeave: false,
  },
});

/** Returns the chunks that a leader sends for a file. */
async function sent(path: string, from: bigint, meta: SnapshotMeta): Promise<SnapshotChunk[]> {
  const all: SnapshotChunk[] = [];
  const raft = {
    async installSnapshot(chunks: AsyncIterable<SnapshotChunk>) {
      for await (const chunk of chunks) all.push(chunk);
    },
  } as unknown as Client<typeof Raft>;
  const source = { snapshot: async () => ({ path, meta }), snapshotFailed() {} };
  await sendSnapshot(raft, source, {
    clusterId: CLUSTER,
    memberId: from,
    to: ownIds.memberId,
    term: Number(from),
  });
  return all;
}

const { fsync } = new MemberMetrics().receivedSnapshots;

test("concurrent snapshots from two leaders both arrive intact", async () => {
  using own = temporary();
  using leader = temporary();
  const paths = await Promise.all(
    [1, 2].map((n) =>
      writeSnapshot(leader.dir, metaOf(n), [new Uint8Array(3 * CHUNK + n).fill(n)]),
    ),
  );
  const contents = paths.map((path) => readFileSync(path));
  const streams = await Promise.all(
    paths.map((path, i) => sent(path, BigInt(3 + i), metaOf(10 + i))),
  );
  // Interleave the two streams' chunks.
  let bothArrived = Promise.withResolvers<void>();
  let arrivals = 0;
  const received = streams.map((stream) => {
    async function* paced() {
      for (const chunk of stream) {
        const { promise, resolve } = bothArrived;
        if (++arrivals % 2 === 0) {
          bothArrived = Promise.withResolvers();
          resolve();
        }
        await promise;
        yield chunk;
      }
    }
    return receiveSnapshot(own.dir, ownIds, paced(), fsync);
  });
  const messages = await Promise.all(received);
  expect(messages.map((m) => [m.from, m.term, m.meta.index])).toEqual([
    [3n, 3, 10],
    [4n, 4, 11],
  ]);
  messages.forEach((message, i) => {
    expect(readFileSync(receivedPath(own.dir, message.meta)).equals(contents[i]!)).toBe(true);
  });
  expect(readdirSync(own.dir)).toHaveLength(2);
});

test("an incomplete or damaged snapshot leaves no file behind", async () => {
  using own = temporary();
  const path = join(own.dir, "leader's");
  writeFileSync(path, new Uint8Array(CHUNK + 1));
  const whole = await sent(path, 3n, metaOf(10));
  rmSync(path);
  const damaged = structuredClone(whole);
  (damaged[1]!.part.value as Uint8Array)[0]! ^= 1;
  for (const [chunks, words] of [
    [whole.slice(0, -1), "it is truncated"],
    [whole.slice(1), "it is truncated"],
    [[whole[0]!, ...whole.slice(2)], "it is corrupt"],
    [damaged, "it is corrupt"],
    [whole, "not a snapshot"],
  ] as const) {
    async function* stream() {
      yield* chunks;
    }
    const refused = await receiveSnapshot(own.dir, ownIds, stream(), fsync).catch(
      (error: unknown) => error,
    );
    expect(refused).toBeInstanceOf(RpcError);
    expect((refused as RpcError).message).toContain(words);
    expect(readdirSync(own.dir)).toEqual([]);
  }
});
