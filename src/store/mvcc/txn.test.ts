import { expect, test } from "bun:test";
import { keyBytes as bytes, keyText as text } from "./key.ts";
import { Mvcc } from "./mvcc.ts";
import { applyTxn, hasPut, isReadOnly } from "./txn.ts";
import {
  type Compare,
  NO_LEASE,
  type Op,
  type PutFlags,
  PutInPlace,
  type TxnRequest,
  type Version,
} from "./types.ts";

type PutOptions = Partial<PutFlags> & { lease?: bigint };

const put = (key: string, value: string, options: PutOptions = {}): Op => ({
  type: "put",
  key: bytes(key),
  value: bytes(value),
  ...options,
});
const putInPlace: typeof put = (key, value, { lease = NO_LEASE, ...flags } = {}) =>
  new PutInPlace(key, bytes(`<${value}>`), 1, 1 + value.length, lease, {
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
    ...flags,
  });
const puts = [
  ["a plain put", put],
  ["a put in place", putInPlace],
] as const;
const get = (key: string, revision?: number): Op => ({ type: "range", key: bytes(key), revision });
const remove = (key: string, prevKv = false): Op => ({ type: "delete", key: bytes(key), prevKv });
const txn = (success: Op[], failure: Op[] = [], compare: Compare[] = []) => ({
  type: "txn" as const,
  compare,
  success,
  failure,
});
const exists = (key: string): Compare => ({
  key: bytes(key),
  target: "version",
  op: ">",
  value: 0,
});

const show = (v: Version) => `${v.keyString}=${text(v.value)}${v.lease ? `@${v.lease}` : ""}`;

/** A store with the leases 5 and 7, after each of these operations in a revision of its own. */
function storeWith(...ops: Op[]) {
  const mvcc = new Mvcc();
  const apply = (request: TxnRequest) =>
    applyTxn({ mvcc, hasLease: (id) => id === 5n || id === 7n }, request);
  for (const op of ops) apply(txn([op]));
  const contents = () => mvcc.range({ key: bytes("\0"), end: bytes("\0") }).kvs.map(show);
  return { mvcc, apply, contents };
}

/** The operators for which a comparison holds. `keys` is a key, or the start and end of a range. */
function operatorsThatHold(keys: string, target: string, value: number | bigint | string): string {
  const { apply } = storeWith(
    put("a", "old"),
    put("b", "x"),
    put("a", "m", { lease: 5n }),
    put("c", "m"),
    remove("b"),
  );
  const [key, end] = [...keys].map(bytes);
  const compare = { key, end, target, value: typeof value === "string" ? bytes(value) : value };
  return ["<", "=", ">", "!="]
    .filter((op) => apply(txn([], [], [{ ...compare, op } as Compare])).succeeded)
    .join(" ");
}

test.each([
  ["version", 1, 2, 3],
  ["createRevision", 1, 2, 3],
  ["modRevision", 3, 4, 5],
  ["lease", 4n, 5n, 6n],
  ["value", "l", "m", "ma"],
] as const)(
  "a key's %s is compared with a lower, an equal and a higher one",
  (target, lower, equal, higher) => {
    expect([lower, equal, higher].map((value) => operatorsThatHold("a", target, value))).toEqual([
      "> !=",
      "=",
      "< !=",
    ]);
  },
);

test.each([
  ["a missing key", "z"],
  ["a deleted key", "b"],
  ["an empty range", "xz"],
  ["a range of deleted keys", "bc"],
])("%s has version 0, and fails each comparison of values", (_, keys) => {
  expect(operatorsThatHold(keys, "version", 0)).toBe("=");
  expect(operatorsThatHold(keys, "version", 1)).toBe("< !=");
  expect(operatorsThatHold(keys, "value", "")).toBe("");
});

test("a comparison over a range must hold for each key that exists", () => {
  expect(operatorsThatHold("az", "value", "m")).toBe("=");
  expect(operatorsThatHold("az", "version", 0)).toBe("> !=");
  expect(operatorsThatHold("az", "version", 1)).toBe("");
  expect(operatorsThatHold("az", "version", 2)).toBe("");
});

test.each(puts)("%s is written only if all comparisons hold", (_, put) => {
  const { apply, contents } = storeWith(put("a", "1"));
  expect(apply(txn([put("b", "1")], [], [exists("a"), exists("z")]))).toEqual({
    revision: 2,
    succeeded: false,
    results: [],
  });
  apply(txn([put("c", "1")], [put("d", "1")], [exists("z")]));
  apply(txn([put("e", "1")], [put("f", "1")], [exists("a")]));
  apply(txn([put("g", "1"), put("h", "1")]));
  expect(contents()).toEqual(["a=1", "d=1", "e=1", "g=1", "h=1"]);
});

test.each(puts)("%s returns the previous pair only on request", (_, put) => {
  for (const compare of [[], [exists("a")]]) {
    const { apply, mvcc } = storeWith(put("a", "1"));
    const before = mvcc.get("a");
    const results = (op: Op) => apply(txn([op], [], compare));
    expect(results(put("a", "2", { prevKv: true }))).toEqual({
      revision: 3,
      succeeded: true,
      results: [{ type: "put", revision: 3, prevKv: before }],
    });
    expect(results(put("a", "3")).results).toEqual([{ type: "put", revision: 4 }]);
    expect(results(put("b", "1", { prevKv: true })).results).toEqual([
      { type: "put", revision: 5 },
    ]);
  }
});

test.each(puts)("%s can keep the value or the lease of a key that exists", (_, put) => {
  const { apply, contents } = storeWith(put("a", "1", { lease: 5n }));
  const after = (op: Op) => apply(txn([op])) && contents();
  expect(after(put("a", "2", { ignoreLease: true }))).toEqual(["a=2@5"]);
  expect(after(put("a", "", { ignoreValue: true, lease: 7n }))).toEqual(["a=2@7"]);
  expect(after(put("a", "", { ignoreValue: true, ignoreLease: true }))).toEqual(["a=2@7"]);
  expect(after(put("a", "3"))).toEqual(["a=3"]);
});

test.each<[string, Op]>([
  ["lease not found", put("b", "1", { lease: 6n })],
  ["lease not found", putInPlace("b", "1", { lease: 6n })],
  ["key not found", put("b", "", { ignoreValue: true })],
  ["key not found", putInPlace("b", "1", { ignoreLease: true })],
  ["future revision", get("a", 4)],
  ["has been compacted", get("a", 2)],
  ["has been compacted", get("a", -1)],
])("transaction %# changes nothing, however deep its fault lies: %s", (message, op) => {
  const { apply, mvcc, contents } = storeWith(put("a", "1"), put("a", "2"));
  mvcc.compact(3);
  for (const ops of [[op], [remove("a"), op], [remove("a"), txn([], [op], [exists("z")])]])
    expect(() => apply(txn(ops))).toThrow(message);
  expect([mvcc.revision, contents()]).toEqual([3, ["a=2"]]);
  expect(apply(txn([get("a")], [op])).succeeded).toBe(true);
});

test("as in etcd, a bad put is reported before a bad read", () => {
  const ops = [get("a", 9), put("a", "1", { lease: 6n })];
  expect(() => storeWith().apply(txn(ops))).toThrow("lease not found");
});

test("a transaction is one revision, whose reads see its writes and whose comparisons do not", () => {
  const { apply, mvcc, contents } = storeWith(put("a", "1"), put("b", "1"));
  const [a, b] = [mvcc.get("a")!, mvcc.get("b")!];
  const nested = txn([remove("b")], [put("c", "1")], [exists("a")]);
  const range = { type: "range", more: false } as const;
  expect(apply(txn([get("b"), remove("a", true), get("a"), get("a", 2), nested]))).toEqual({
    revision: 4,
    succeeded: true,
    results: [
      { ...range, revision: 3, kvs: [b], count: 1 },
      { type: "delete", revision: 4, deleted: 1, prevKvs: [a] },
      { ...range, revision: 4, kvs: [], count: 0 },
      { ...range, revision: 4, kvs: [a], count: 1 },
      {
        type: "txn",
        revision: 4,
        succeeded: true,
        results: [{ type: "delete", revision: 4, deleted: 1, prevKvs: [] }],
      },
    ],
  });
  expect([mvcc.revision, contents()]).toEqual([4, []]);
});

test("the metrics count a transaction only if it runs several operations", () => {
  const { apply, mvcc } = storeWith(put("a", "1"), get("a"));
  apply(txn([get("a"), get("b")]));
  expect(mvcc.counts.txns).toBe(1);
});

test.each<[Op, boolean, boolean]>([
  [get("a"), true, false],
  [remove("a"), false, false],
  [put("a", "1"), false, true],
])("operation %# is found in each branch, also of a nested transaction", (op, reads, writes) => {
  const ops = [get("b"), op];
  for (const request of [txn(ops), txn([], ops), txn([txn([], ops)]), txn([], [txn(ops)])])
    expect([isReadOnly(request), hasPut(request)]).toEqual([reads, writes]);
});

test("a put that keeps the value of a key that its transaction has deleted writes an empty one", () => {
  const { apply, contents } = storeWith(put("a", "1", { lease: 5n }));
  // The check for duplicate keys lets a delete without an upper bound pass.
  const removeAll: Op = { type: "delete", key: bytes("a"), end: bytes("\0") };
  apply(txn([removeAll, put("a", "", { ignoreValue: true, ignoreLease: true })]));
  expect(contents()).toEqual(["a="]);
});

test.each(puts)("%s alone in its branch runs only if every comparison holds", (_name, put) => {
  const mvcc = new Mvcc();
  const apply = (request: TxnRequest) => applyTxn({ mvcc, hasLease: () => false }, request);
  apply(txn([put("a", "1")]));
  const failed = apply(txn([put("a", "2")], [get("a")], [exists("a"), exists("b")]));
  expect(failed).toMatchObject({ succeeded: false, revision: 2, results: [{ type: "range" }] });
  const done = apply(txn([put("a", "3", { prevKv: true })], [get("a")], [exists("a")]));
  expect(done).toMatchObject({
    succeeded: true,
    revision: 3,
    results: [{ type: "put", revision: 3, prevKv: { modRevision: 2 } }],
  });
  expect(show(mvcc.get("a")!)).toBe("a=3");
});
