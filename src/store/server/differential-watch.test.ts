// Runs the same random watch requests and writes on the store and on Debian's etcd, and compares
// the responses.
//
// @integration
import { describe, expect, spyOn, test } from "bun:test";
import type { MessageInitShape } from "@bufbuild/protobuf";
import type { TxnRequestSchema } from "../../rpc/gen/etcd/rpc_pb.ts";
import { lacks } from "../../testing/needs.ts";
import { Random } from "../raft/sim/random.ts";
import { FakeCodec, newEagerCompressor } from "../testing/compression.ts";
import { bytes, TestServer } from "../testing/served.ts";
import { normalizeResponse, StorePair, seedsOf } from "../testing/store-pair.ts";
import { type WatchRequestInit, WatchStream } from "../testing/watch-stream.ts";

const STEPS = 150;
const keys = ["a", "aa", "ab", "b", "c"];
const ids = [0n, 0n, 0n, 1n, 2n, 3n, 50n, 51n, -1n, -2n, 777n];

type Step = (stream: WatchStream) => Promise<unknown>;

/** The latest revision in the responses. */
interface Progress {
  revision: number;
}

function create(random: Random, { revision }: Progress): { what: unknown; step: Step } {
  const key = random.chance(0.05) ? "" : random.pick(keys);
  const value = {
    key: bytes(key),
    // A range from the first key would include the barrier key.
    rangeEnd: key === "" ? bytes("") : bytes(random.pick(["", "", "b", "c", "\0", "a", "a\0"])),
    startRevision: BigInt(random.pick([0, 0, 0, revision + 1])),
    filters: random.pick([[], [], [], [0], [1], [0, 1], [1, 1], [5]]),
    prevKv: random.chance(0.5),
    fragment: random.chance(0.3),
    progressNotify: random.chance(0.2),
    watchId: random.pick(ids),
  };
  const step: Step = async (stream) => {
    stream.send({ case: "createRequest", value });
    await stream.until("created", (r) => r.created);
  };
  return { what: value, step };
}

function next(random: Random, now: Progress, open: Set<bigint>): { what: unknown; step: Step } {
  const kind = random.weighted({
    create: 10,
    cancel: 5,
    put: 12,
    delete: 5,
    txn: 4,
    progress: 2,
    nothing: 0.5,
    compact: 1,
  });
  const key = bytes(random.pick(keys));
  const requestStep = (
    what: WatchRequestInit,
    isResponse: Parameters<WatchStream["until"]>[1],
  ): { what: unknown; step: Step } => ({
    what,
    step: async (stream) => {
      stream.send(what);
      await stream.until(kind, isResponse);
    },
  });
  switch (kind) {
    case "create":
      return create(random, now);
    case "cancel": {
      if (open.size === 0) return next(random, now, open);
      const watchId = random.pick([...open]);
      return requestStep({ case: "cancelRequest", value: { watchId } }, (r) => r.canceled);
    }
    case "put": {
      const value = bytes(`${random.below(3)}`);
      return { what: ["put", key, value], step: (stream) => stream.kv.put({ key, value }) };
    }
    case "delete": {
      const rangeEnd = bytes(random.pick(["", "", "b", "d"]));
      return {
        what: ["delete", key, rangeEnd],
        step: (stream) => stream.kv.deleteRange({ key, rangeEnd }),
      };
    }
    case "txn": {
      const success: MessageInitShape<typeof TxnRequestSchema>["success"] = random
        .shuffled(keys)
        .slice(0, 3)
        .map((k, i) =>
          i === 1
            ? { request: { case: "requestDeleteRange", value: { key: bytes(k) } } }
            : { request: { case: "requestPut", value: { key: bytes(k), value: bytes("t") } } },
        );
      return { what: success, step: (stream) => stream.kv.txn({ success }) };
    }
    case "progress":
      return requestStep(
        { case: "progressRequest", value: {} },
        (r) => r.watchId === -1n && !r.created,
      );
    case "nothing":
      return { what: kind, step: async (stream) => stream.send({ case: undefined }) };
    case "compact": {
      // etcd 3.4 accepts one compaction at revision 0.
      const revision = BigInt(Math.max(1, now.revision - random.below(3)));
      return {
        what: ["compact", revision],
        step: (stream) =>
          stream.kv.compact({ revision, physical: true }).catch((e: Error) => e.message),
      };
    }
  }
}

describe.skipIf(lacks("etcd"))("watch responses match Debian's etcd,", () => {
  for (const seed of seedsOf(1, 2)) {
    test(`seed ${seed}`, async () => {
      const codec = new FakeCodec();
      await using sides = await StorePair.start([], {
        compressor: (disk) => newEagerCompressor(codec, undefined, disk),
      });
      const streams = await sides.runOnBoth((channel) => WatchStream.open(channel));
      using _theirs = streams[0];
      using _ours = streams[1];
      const random = new Random(seed);
      const open = new Set<bigint>();
      const now: Progress = { revision: 1 };
      for (let i = 0; i < STEPS; i++) {
        const { what, step } = next(random, now, open);
        const [theirs, ours] = await Promise.all(
          streams.map(async (s) => [normalizeResponse(await step(s)), await s.takeResponses()]),
        );
        expect([seed, i, normalizeResponse(what), ours]).toEqual([
          seed,
          i,
          normalizeResponse(what),
          theirs,
        ]);
        for (const [name, answers] of ours![1] as [
          string,
          { watchId: string; canceled: boolean }[],
        ][]) {
          const id = BigInt(answers[0]!.watchId);
          if (name.startsWith("created") && !answers[0]!.canceled) open.add(id);
          if (name.startsWith("canceled")) open.delete(id);
        }
        const range = await streams[1].kv.range({ key: bytes("a"), countOnly: true });
        now.revision = Number(range.header!.revision);
      }
      expect(codec.decompressions).toBeGreaterThan(0);
    });
  }
});

/** A stream with a watch of many keys, and one of "a" that begins later. */
async function streamWithFutureWatch(
  served: TestServer,
  startRevision: bigint,
): Promise<WatchStream> {
  const stream = new WatchStream(served.channel);
  for (const value of [
    { key: bytes("a"), rangeEnd: bytes("z") },
    { key: bytes("a"), startRevision },
  ]) {
    stream.send({ case: "createRequest", value });
    await stream.until("created", (r) => r.created);
  }
  stream.send({ case: "progressRequest", value: {} });
  return stream;
}

test("a progress request does not spin while a watch starts in the future", async () => {
  await using served = await TestServer.start();
  using immediates = spyOn(globalThis, "setImmediate");
  using _stream = await streamWithFutureWatch(served, 1000n);
  for (let i = 0; i < 50; i++) await served.kv.range({ key: bytes("b") });
  // The calls themselves also use setImmediate.
  expect(
    immediates.mock.calls.filter(([callback]) => String(callback).includes("Progress")).length,
  ).toBeLessThan(5);
});

test("progress is reported once all watches have started and received that revision", async () => {
  await using served = await TestServer.start();
  using stream = await streamWithFutureWatch(served, 4n);
  // Revision 2 matches the first watch, and revision 3 matches neither.
  await served.kv.put({ key: bytes("b") });
  await stream.until("the event", (r) => r.events.length > 0);
  await served.kv.put({ key: bytes("zz") });
  await served.kv.put({ key: bytes("a") });
  const seen: [bigint, number][] = [];
  await stream.until("progress", (r) => {
    seen.push([r.watchId, r.events.length]);
    return r.watchId === -1n;
  });
  expect(seen.slice(0, 2).sort()).toEqual([
    [0n, 1],
    [1n, 1],
  ]);
  expect(seen.slice(2)).toEqual([[-1n, 0]]);
});
