// @integration

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { fnv64a } from "../../api/rules/hash.ts";
import { copyBytes } from "../../platform/bytes.ts";
import { lacks } from "../../testing/needs.ts";
import { rounds } from "../../testing/seed.ts";
import { CorruptFile } from "../wal/format.ts";
import {
  BRANCH_ELEMENT_SIZE,
  PAGE_HEADER_SIZE,
  PAGE_SIZE,
  Page,
  putMeta,
  putPageHeader,
  putUint64,
} from "./format.ts";
import { BoltReader } from "./reader.ts";
import { ArrayPairs, type BoltFile, type BucketSource, layOutBoltFile } from "./writer.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-bolt-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

type Pair = [key: Uint8Array, value: Uint8Array];
const bytes = (s: string) => new TextEncoder().encode(s);

function buildFile(buckets: readonly BucketSource[]): BoltFile {
  const steps = layOutBoltFile(buckets);
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

const contentsOf = (file: BoltFile): Uint8Array =>
  Buffer.concat(Array.from(file.chunks(), (chunk) => copyBytes(chunk)));
const write = (buckets: Record<string, Pair[]>): Uint8Array =>
  contentsOf(
    buildFile(
      Object.entries(buckets).map(([name, pairs]) => ({ name, pairs: new ArrayPairs(pairs) })),
    ),
  );

const open = (file: Uint8Array) =>
  new BoltReader({
    name: "file",
    size: file.length,
    read: (at, length) => file.subarray(at, at + length),
  });

const read = (file: Uint8Array): Record<string, Pair[]> => {
  const reader = open(file);
  return Object.fromEntries(
    [...reader.buckets()].map((name) => [
      name,
      [...reader.pairs(name)].map(({ key, value }): Pair => [key, value]),
    ]),
  );
};

const sorted = (pairs: Pair[]) => pairs.toSorted(([a], [b]) => Buffer.compare(a, b));
const plain = (pairs: Pair[]) =>
  sorted(pairs).map(([k, v]) => [Buffer.from(k).toString("hex"), Bun.hash(v)]);

const value = fc.oneof(
  { weight: 8, arbitrary: fc.uint8Array({ maxLength: 40 }) },
  {
    weight: 2,
    arbitrary: fc.integer({ min: 900, max: 20_000 }).map((n) => new Uint8Array(n).fill(n)),
  },
);
const pairs = fc.uniqueArray(fc.tuple(fc.uint8Array({ minLength: 1, maxLength: 60 }), value), {
  maxLength: 120,
  selector: ([k]) => Buffer.from(k).toString("hex"),
});

test("any pairs round-trip", async () => {
  await fc.assert(
    fc.property(fc.array(pairs, { maxLength: 5 }), (buckets) => {
      const given = Object.fromEntries(buckets.map((p, i): [string, Pair[]] => [`bucket${i}`, p]));
      const file = write(given);
      expect(file.length % PAGE_SIZE).toBe(0);
      const found = read(file);
      expect(Object.keys(found)).toEqual(Object.keys(given));
      for (const name of Object.keys(given))
        expect(plain(found[name]!)).toEqual(plain(given[name]!));
    }),
    { numRuns: rounds(60) },
  );
});

test("trees of several levels have the precomputed size", () => {
  const many = Array.from(
    { length: 40_000 },
    (_, i): Pair => [bytes(`key${String(i).padStart(8, "0")}`), bytes(`value ${i}`)],
  );
  const file = buildFile([{ name: "key", pairs: new ArrayPairs(many) }]);
  const written = contentsOf(file);
  expect(written.length).toBe(file.size);
  const found = [...open(written).pairs("key")];
  expect(found.length).toBe(many.length);
  expect(Buffer.from(found[31_337]!.value).toString()).toBe("value 31337");
});

test("a damaged file is either read, or rejected with its name and offset", async () => {
  const many = Array.from(
    { length: 400 },
    (_, i): Pair => [bytes(`key${String(i).padStart(8, "0")}`), new Uint8Array(100)],
  );
  const file = write({ key: many, meta: [] });
  expect(() => read(file.subarray(0, file.length - PAGE_SIZE))).toThrow(
    new CorruptFile(
      "file",
      file.length - PAGE_SIZE,
      `the file ends before page ${file.length / PAGE_SIZE}`,
    ),
  );
  expect(() => read(new Uint8Array(0))).toThrow(CorruptFile);
  expect(() => read(bytes("no database".repeat(2000)))).toThrow("wrong magic");
  const oneMeta = Uint8Array.from(file);
  oneMeta[20] = 9;
  expect(read(oneMeta).key!.length).toBe(400);
  oneMeta[PAGE_SIZE + 20] = 9;
  expect(() => read(oneMeta)).toThrow(CorruptFile);
  await fc.assert(
    fc.property(fc.nat(file.length - 1), fc.nat(7), (at, bit) => {
      const damaged = Uint8Array.from(file);
      damaged[at]! ^= 1 << bit;
      try {
        read(damaged);
      } catch (error) {
        expect(error).toBeInstanceOf(CorruptFile);
      }
    }),
    { numRuns: rounds(100) },
  );
  // Flip a header bit in the first page of key-value pairs.
  const damaged = Uint8Array.from(file);
  damaged[3 * PAGE_SIZE + 8]! ^= 0x40;
  expect(() => read(damaged)).toThrow(
    `file: corrupt at offset ${3 * PAGE_SIZE}: a page of kind 0x42`,
  );
});

test("a tree that references pages repeatedly is rejected quickly", () => {
  const [first, last] = [2, 40];
  const file = new Uint8Array((last + 1) * PAGE_SIZE);
  const view = new DataView(file.buffer);
  for (const id of [0, 1])
    putMeta(view, id * PAGE_SIZE, id, {
      pageSize: PAGE_SIZE,
      root: first,
      freelist: 0,
      pages: last + 1,
      transaction: 1n,
    });
  for (let id = first; id < last; id++) {
    putPageHeader(view, id * PAGE_SIZE, id, Page.branch, 200, 0);
    for (let i = 0; i < 200; i++)
      putUint64(view, id * PAGE_SIZE + PAGE_HEADER_SIZE + i * BRANCH_ELEMENT_SIZE + 8, id + 1);
  }
  putPageHeader(view, last * PAGE_SIZE, last, Page.leaf, 0, 0);
  expect(() => read(file)).toThrow("a tree with a page in several places");
});

test("the checksum is FNV-1a", () => {
  expect(fnv64a(bytes("foobar"))).toBe(0x85944171f73967e8n);
});

test.skipIf(lacks("etcdctl"))("Debian's etcdctl reads it as a database", async () => {
  const key = (revision: number) => {
    const k = Buffer.alloc(17);
    k.writeBigUInt64BE(BigInt(revision));
    k[8] = 0x5f;
    return k as Uint8Array;
  };
  const file = join(dir, "db");
  const revisions = Array.from(
    { length: 3000 },
    (_, i): Pair => [key(i + 2), new Uint8Array(i % 97 === 0 ? 9000 : 120)],
  );
  await Bun.write(
    file,
    write({ key: revisions, meta: [[bytes("consistent_index"), new Uint8Array(8)]] }),
  );
  const child = Bun.spawn(["etcdctl", "snapshot", "status", file, "-w", "json"], {
    env: { ...process.env, ETCDCTL_API: "3" },
    stdout: "pipe",
    stderr: "inherit",
  });
  const { revision, totalKey } = JSON.parse(await new Response(child.stdout).text());
  expect({ revision, totalKey }).toEqual({ revision: 3001, totalKey: 3001 });
});
