// Exports a state machine to an etcd backend file, and loads it again.
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { copyBytes } from "../../platform/bytes.ts";
import { collectVersions } from "../backend/collect.ts";
import {
  decodeKeyValue,
  decodeRevision,
  keyValueSize,
  putKeyValue,
  putRevision,
  revisionSize,
} from "../backend/record.ts";
import { BoltReader } from "../bolt/reader.ts";
import { layOutBoltFile } from "../bolt/writer.ts";
import type { Command } from "../model/command.ts";
import { Refused } from "../mvcc/errors.ts";
import { type Event, Version } from "../mvcc/types.ts";
import { StateMachine } from "../state/machine.ts";
import { type BackendState, bucketsOf } from "./content.ts";
import { loadBackend } from "./load.ts";

const bytes = (s: string) => new TextEncoder().encode(s);

function finish<T>(work: Generator<void, T>, between: () => void = () => {}): T {
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
    between();
  }
}

const key = fc.integer({ min: 0, max: 9 }).map((n) => bytes(`k${n}`));
const put = fc.record({
  type: fc.constant("put" as const),
  key,
  value: fc.uint8Array({ maxLength: 20 }),
  lease: fc.constantFrom(0n, 7n, -8n),
});
const del = fc.record({
  type: fc.constant("delete" as const),
  key,
  end: fc.option(key, { nil: undefined }),
});
const command: fc.Arbitrary<Command> = fc.oneof(
  {
    weight: 10,
    arbitrary: fc
      .uniqueArray(fc.oneof({ weight: 3, arbitrary: put }, del), {
        minLength: 1,
        maxLength: 3,
        selector: (op) => Buffer.from(op.key).toString(),
      })
      // Validation rejects a transaction that puts and deletes the same key.
      .map(
        (ops): Command => ({
          type: "txn",
          compare: [],
          success:
            ops.length > 1
              ? ops.map((op) => (op.type === "delete" ? { ...op, end: undefined } : op))
              : ops,
          failure: [],
        }),
      ),
  },
  {
    weight: 1,
    arbitrary: fc
      .integer({ min: 1, max: 60 })
      .map((revision): Command => ({ type: "compact", revision })),
  },
  {
    weight: 1,
    arbitrary: fc.constantFrom(7n, -8n).map((id): Command => ({ type: "leaseGrant", id, ttl: 60 })),
  },
  {
    weight: 1,
    arbitrary: fc.constantFrom(7n, -8n).map((id): Command => ({ type: "leaseRevoke", id })),
  },
);

function run(state: StateMachine, commands: readonly Command[]): void {
  for (const c of commands) {
    try {
      state.apply(state.index + 1, 3, c, 0);
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
    }
    if (c.type === "compact") state.mvcc.prune();
  }
}

function contentOf(state: StateMachine, between?: () => void): BackendState {
  const { index, term } = state;
  const { compactRevision } = state.mvcc;
  const leases = [...state.lessor.all()].map(({ id, ttl }) => ({ id, ttl }));
  return {
    index,
    term,
    compactRevision,
    leases,
    alarms: [{ memberId: 5n, kind: "nospace" }],
    auth: { enabled: false, revision: 1, users: [], roles: [] },
    members: [
      {
        id: 0xcdf818194e3a8c32n,
        name: "a",
        peerUrls: ["http://h:1"],
        clientUrls: [],
        isLearner: true,
      },
    ],
    removedMembers: [12n],
    clusterVersion: "3.6.0",
    downgradeTarget: "",
    versions: finish(collectVersions(state.mvcc), between),
  };
}

function reader(content: BackendState): BoltReader {
  const file = Buffer.concat(
    Array.from(finish(layOutBoltFile(bucketsOf(content))).chunks(), (c) => copyBytes(c)),
  );
  return new BoltReader({
    name: "db",
    size: file.length,
    read: (at, length) => file.subarray(at, at + length),
  });
}

/** Returns everything that a client can see, at every remaining revision. */
function visibleState(state: StateMachine) {
  const { mvcc, lessor } = state;
  const all = { key: Uint8Array.of(0), end: Uint8Array.of(0) };
  const from = Math.max(1, mvcc.compactRevision);
  const events: string[] = [];
  mvcc.visitEvents(from, mvcc.revision, { start: "", end: undefined }, ({ type, kv }: Event) => {
    // The compacted revision is covered by the pairs below.
    if (kv.modRevision > mvcc.compactRevision)
      events.push(`${type} ${Buffer.from(kv.key)} ${kv.modRevision}.${kv.subRevision}`);
  });
  return {
    revision: mvcc.revision,
    compacted: mvcc.compactRevision,
    pairs: Array.from({ length: mvcc.revision - from + 1 }, (_, i) =>
      mvcc.range({ ...all, revision: from + i }).kvs.map((kv) => ({ ...kv })),
    ),
    events,
    leases: [...lessor.all()].map((l) => [l.id, l.ttl, [...l.keys].sort()]).sort(),
    size: mvcc.size,
  };
}

test("keys, revisions, history and leases survive any history", async () => {
  await fc.assert(
    fc.property(fc.array(command, { maxLength: 60 }), (commands) => {
      const state = new StateMachine();
      run(state, commands);
      const restored = new StateMachine();
      loadBackend(reader(contentOf(state)), restored, 0);
      expect(visibleState(restored)).toEqual(visibleState(state));
    }),
    { numRuns: 150 },
  );
});

test("a backup is consistent despite concurrent writes and compactions", () => {
  const state = new StateMachine();
  const write = (n: number): Command => ({
    type: "txn",
    compare: [],
    success: [put, put].map((_, i) => ({
      type: "put",
      key: bytes(`${i}/${n % 9000}`),
      value: bytes(String(n)),
    })),
    failure: [],
  });
  for (let n = 0; n < 12_000; n++) state.apply(n + 1, 1, write(n), 0);
  state.mvcc.compact(9000);
  const { revision } = state.mvcc;
  let n = 12_000;
  const content = contentOf(state, () => {
    for (let k = 0; k < 50; k++) state.apply(n, 1, write(n++ * 7), 0);
    if (n === 12_300) state.mvcc.compact(10_000);
  });
  expect(n).toBeGreaterThan(12_300);
  const restored = new StateMachine();
  loadBackend(reader(content), restored, 0);
  expect([restored.mvcc.revision, restored.mvcc.compactRevision]).toEqual([revision, 9000]);
  const at = (s: StateMachine) =>
    s.mvcc
      .range({ key: Uint8Array.of(0), end: Uint8Array.of(0), revision })
      .kvs.map((kv) => ({ ...kv }));
  expect(at(restored)).toEqual(at(state));
});

test("revisions that a restore had bumped leave a gap, which is taken as compacted", () => {
  const state = new StateMachine();
  run(
    state,
    Array.from(
      { length: 5 },
      (_, i): Command => ({
        type: "txn",
        compare: [],
        success: [{ type: "put", key: bytes(`k${i}`), value: bytes("v") }],
        failure: [],
      }),
    ),
  );
  const content = contentOf(state);
  const last = content.versions.at(-1)!;
  const later = new Version(
    bytes("k9"),
    last.value,
    1_000_006,
    1_000_006,
    last.version,
    last.lease,
    last.subRevision,
  );
  const bumped = { ...content, versions: [...content.versions, later] };
  const restored = new StateMachine();
  loadBackend(reader(bumped), restored, 0);
  expect([
    restored.mvcc.revision,
    restored.mvcc.compactRevision,
    restored.mvcc.keys.liveCount,
  ]).toEqual([1_000_006, 1_000_005, 6]);
});

test("a pair is encoded as in etcd", () => {
  const state = new StateMachine();
  state.lessor.grant(0x7fff_ffff_ffff_fff0n, 60, 0);
  run(state, [
    {
      type: "txn",
      compare: [],
      success: [
        { type: "put", key: bytes("a"), value: new Uint8Array(300), lease: 0x7fff_ffff_ffff_fff0n },
      ],
      failure: [],
    },
    { type: "txn", compare: [], success: [{ type: "delete", key: bytes("a") }], failure: [] },
  ]);
  const [version, deletion] = contentOf(state).versions;
  const key = new Uint8Array(revisionSize(deletion!));
  putRevision(deletion!, key, 0);
  expect(Buffer.from(key).toString("latin1")).toBe("\0\0\0\0\0\0\0\x03_\0\0\0\0\0\0\0\0t");
  const value = new Uint8Array(keyValueSize(version!));
  expect(putKeyValue(version!, value, 0)).toBe(value.length);
  expect(Buffer.from(value.subarray(0, 12)).toString("hex")).toBe("0a0161100218022001" + "2aac02");
  expect(Buffer.from(value.subarray(-10)).toString("hex")).toBe("30f0ffffffffffffff7f");
  expect(decodeKeyValue({ main: 2, sub: 0, tombstone: false }, value)).toEqual(version!);
  expect(decodeRevision(key)).toEqual({ main: 3, sub: 0, tombstone: true });
  expect(decodeRevision(key.subarray(1))).toBeUndefined();
  expect(() => decodeKeyValue({ main: 9, sub: 0, tombstone: false }, value)).toThrow(
    "revision 2 and version 1",
  );
  expect(() =>
    decodeKeyValue({ main: 2, sub: 0, tombstone: false }, value.subarray(0, 40)),
  ).toThrow("cut short");
});
