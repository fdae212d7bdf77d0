import { expect, test } from "bun:test";
import { noMembers } from "../membership/members.ts";
import type { Version } from "../mvcc/types.ts";
import { StateMachine } from "../state/machine.ts";
import { SnapshotLoader, snapshotOf, visitChunkVersions } from "./content.ts";

/** The chunks share their buffers, so each is copied. */
const copyOf = (chunks: Iterable<object>): object[] =>
  Array.from(chunks, (chunk) => structuredClone(chunk));

const chunksOf = (state: StateMachine): object[] => copyOf(snapshotOf(state).chunks);

function load(chunks: readonly object[], id = { index: 1, term: 1 }): StateMachine {
  const state = new StateMachine();
  const loader = new SnapshotLoader(state, id);
  for (const chunk of chunks) loader.add(chunk, 0);
  loader.finish();
  return state;
}

const describe = (v: Version): string =>
  `${v.keyString}=${Buffer.from(v.value)} ${v.createRevision} ${v.modRevision} ${v.version} ${v.lease}`;

/** All that a client can still read or watch. */
function historyOf({ mvcc }: StateMachine): object {
  const revisions: { pairs: string[]; events: string[] }[] = [];
  for (let revision = Math.max(2, mvcc.compactRevision); revision <= mvcc.revision; revision++) {
    const pairs: string[] = [];
    const events: string[] = [];
    mvcc.keys.scan({ start: "", end: undefined }, (record) => {
      const version = record.at(revision);
      if (version) pairs.push(describe(version));
    });
    mvcc.log.visit(revision, ({ type, kv }) => void events.push(`${type} ${describe(kv)}`));
    revisions.push({ pairs, events });
  }
  return { compacted: mvcc.compactRevision, revision: mvcc.revision, revisions };
}

/** Writes one revision. */
function write({ mvcc }: StateMachine, puts: string[], deletes: string[] = [], lease = 0n): void {
  mvcc.write(() => {
    for (const key of puts) mvcc.put(key, Buffer.from(`at ${mvcc.revision + 1}`), lease);
    for (const key of deletes) mvcc.delete(Buffer.from(key));
  });
}

/** A state at revision 6. */
function shortHistory(): StateMachine {
  const state = new StateMachine();
  state.lessor.grant(7n, 60, 0);
  write(state, ["a", "b"]);
  write(state, ["c"], [], 7n);
  write(state, ["a"], ["b"]);
  write(state, [], ["a"]);
  write(state, ["b"], [], 7n);
  return state;
}

test("an empty state is restored", () => {
  expect(historyOf(load(chunksOf(new StateMachine())))).toEqual(historyOf(new StateMachine()));
});

test.each([0, 1, 2, 3, 4, 5, 6])("the history after a compaction at %d is restored", (revision) => {
  const state = shortHistory();
  if (revision > 0) state.mvcc.compact(revision);
  const history = historyOf(state);
  const restored = load(chunksOf(state));
  expect(historyOf(restored)).toEqual(history);
  expect([...restored.lessor.get(7n)!.keys].sort()).toEqual(["b", "c"]);
  state.mvcc.prune();
  expect(historyOf(load(chunksOf(state)))).toEqual(history);
});

test("no key is lost or repeated between chunks, also after many that came later", () => {
  const keys = (prefix: string, length: number) => Array.from({ length }, (_, i) => prefix + i);
  const state = new StateMachine();
  write(state, [...keys("a", 600), "c"]);
  write(state, ["d"]);
  state.mvcc.compact(3);
  write(state, keys("b", 2100));
  write(state, ["e"]);
  const chunks = chunksOf(state);
  expect(chunks.filter((chunk) => "pairs" in chunk)).toHaveLength(3);
  expect(chunks.filter((chunk) => "changes" in chunk)).toHaveLength(2);
  expect(historyOf(load(chunks))).toEqual(historyOf(state));

  let versions = 0;
  for (const chunk of chunks) visitChunkVersions(chunk, () => versions++);
  expect(versions).toBe(602 + 2102);
});

test("what is applied while the chunks are read is not in the snapshot", () => {
  const state = shortHistory();
  state.mvcc.compact(3);
  state.advance(9, 2);
  const history = historyOf(state);
  const { id, chunks } = snapshotOf(state);
  write(state, ["a", "z"], ["c"]);
  state.mvcc.compact(7);
  state.lessor.grant(8n, 60, 0);
  state.advance(12, 3);
  const restored = load(copyOf(chunks), id);
  expect(historyOf(restored)).toEqual(history);
  expect([restored.index, restored.term, restored.lessor.has(8n)]).toEqual([9, 2, false]);
});

test("leases, alarms, users, members and a downgrade are restored", () => {
  const state = shortHistory();
  state.restoreAlarms([{ memberId: 2n ** 64n - 1n, kind: "nospace" }]);
  state.apply(1, 1, { type: "auth", change: { do: "roleAdd", role: "reader" } }, 0);
  const member = { id: 22n, name: "one", peerUrls: ["http://one:2380"], clientUrls: [] };
  state.membership.restore({ ...noMembers, members: [member], removed: [23n], version: "3.6.0" });
  state.downgradeTarget = "3.5.0";
  const partsOf = ({ lessor, alarms, auth, membership, downgradeTarget }: StateMachine) => [
    [...lessor.all()],
    alarms,
    auth.dump(),
    membership.state(),
    downgradeTarget,
  ];
  expect(partsOf(load(chunksOf(state)))).toEqual(partsOf(state));
});

test("a snapshot without its header or its changes, or with an unknown chunk, is refused", () => {
  const [head, ...rest] = chunksOf(shortHistory());
  expect(() => load([])).toThrow("a snapshot has no header");
  expect(() => load([head!])).toThrow("a snapshot ends at revision 1, not 6 as it says");
  expect(() => load([head!, ...rest, { later: [] }])).toThrow("a chunk of a kind that this");
});
