// The CRC-32C hashes of the backend that etcd uses to detect inconsistent members.
import type { BucketSource } from "../bolt/writer.ts";
import { Refused } from "../mvcc/errors.ts";
import type { Mvcc } from "../mvcc/mvcc.ts";
import type { Version } from "../mvcc/types.ts";
import { crc32c } from "../wal/crc32c.ts";
import { sortByRevisionYielding, visitChanges, visitKeyValuesAt } from "./collect.ts";
import { keyValueSize, putKeyValue, putRevision, revisionSize } from "./record.ts";

export interface HashKv {
  hash: number;
  /** 0 before the first compaction. */
  compactRevision: number;
  /** The last revision that was hashed. */
  revision: number;
}

const BYTES_PER_YIELD = 1024 * 1024;

const bytes = (text: string) => new TextEncoder().encode(text);

class Hasher {
  value: number;
  /** Bytes hashed since the last yield. */
  #bytes = 0;
  #scratch = new Uint8Array(4096);

  constructor(text: string) {
    this.value = crc32c(bytes(text));
  }

  add(size: number, put: (into: Uint8Array) => void): void {
    if (size > this.#scratch.length) this.#scratch = new Uint8Array(size * 2);
    put(this.#scratch);
    this.value = crc32c(this.#scratch, 0, size, this.value);
    this.#bytes += size;
  }

  get shouldYield(): boolean {
    if (this.#bytes < BYTES_PER_YIELD) return false;
    this.#bytes = 0;
    return true;
  }
}

/**
 * Implements Maintenance.HashKV up to a revision (0 means the current one). Members with the same
 * compact revision get the same hash. While it yields, writes may be applied, but nothing may be
 * pruned.
 *
 * @throws Refused "compacted" or "future-revision"
 */
export function* hashKv(mvcc: Mvcc, at: number): Generator<void, HashKv> {
  const { compactRevision, log } = mvcc;
  const revision = at === 0 ? mvcc.revision : at;
  if (revision < compactRevision) throw new Refused("compacted");
  if (revision > mvcc.revision) throw new Refused("future-revision");
  const hasher = new Hasher("key");
  let v: Version;
  const key = (into: Uint8Array) => putRevision(v, into, 0);
  const value = (into: Uint8Array) => void putKeyValue(v, into, 0);
  const add = (version: Version) => {
    v = version;
    hasher.add(revisionSize(v), key);
    hasher.add(keyValueSize(v), value);
  };
  if (compactRevision > 0) {
    // As in etcd, a key version written at or before the compacted revision is hashed only if it is
    // still current at `revision`. If no key exists at `revision`, every version that was current
    // at the compacted revision is hashed.
    const fromBeforeCompaction: Version[] = [];
    let hasKeys = false;
    yield* visitKeyValuesAt(mvcc, revision, (version) => {
      hasKeys = true;
      if (version.modRevision <= compactRevision) fromBeforeCompaction.push(version);
    });
    if (!hasKeys)
      yield* visitKeyValuesAt(mvcc, compactRevision, (version) =>
        fromBeforeCompaction.push(version),
      );
    for (const version of yield* sortByRevisionYielding(fromBeforeCompaction)) {
      add(version);
      if (hasher.shouldYield) yield;
    }
  }
  for (const _ of visitChanges(log, compactRevision + 1, revision, add)) yield;
  return { hash: hasher.value, compactRevision, revision };
}

/**
 * Keys excluded from the hash, because their values can differ between members that have the same
 * data.
 */
const ignored = new Set(["meta/consistent_index", "meta/term", "meta/storageVersion"]);

/** Implements Maintenance.Hash, which covers the whole backend. It yields regularly. */
export function* backendHash(buckets: readonly BucketSource[]): Generator<void, number> {
  const hasher = new Hasher("");
  for (const { name, pairs } of buckets) {
    hasher.add(name.length, (into) => into.set(bytes(name)));
    for (let i = 0; i < pairs.count; i++) {
      if (name === "meta" && ignored.has(`meta/${keyOf(pairs, i)}`)) continue;
      hasher.add(pairs.keySize(i), (into) => pairs.putKey(i, into, 0));
      hasher.add(pairs.valueSize(i), (into) => pairs.putValue(i, into, 0));
      if (hasher.shouldYield) yield;
    }
  }
  return hasher.value;
}

function keyOf(pairs: BucketSource["pairs"], i: number): string {
  const key = new Uint8Array(pairs.keySize(i));
  pairs.putKey(i, key, 0);
  return new TextDecoder().decode(key);
}
