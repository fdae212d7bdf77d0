// Collects the key versions for a backup. They are immutable, so writes and compactions can
// continue while it is sent.
import type { EventLog } from "../mvcc/log.ts";
import type { Mvcc } from "../mvcc/mvcc.ts";
import { Version } from "../mvcc/types.ts";

const ITEMS_PER_YIELD = 2048;

const byRevision = (a: Version, b: Version) =>
  a.modRevision - b.modRevision || a.subRevision - b.subRevision;

/**
 * Returns the key-value pairs at the compacted revision and every later change, in revision order.
 * Yields periodically to avoid blocking the event loop. Writes may be applied between yields, but
 * the history must not be pruned.
 */
export function* collectVersions(mvcc: Mvcc): Generator<void, Version[]> {
  const { revision, compactRevision, log } = mvcc;
  const kept: Version[] = [];
  if (compactRevision > 0) yield* visitKeyValuesAt(mvcc, compactRevision, (v) => kept.push(v));
  // As in etcd since 3.5.19, deletions at the compacted revision can still be watched.
  log.visit(compactRevision, ({ kv }) => {
    if (kv.version === 0) kept.push(kv);
  });
  const versions = yield* sortByRevisionYielding(kept);
  yield* makeRevisionsUnique(versions);
  yield* visitChanges(log, compactRevision + 1, revision, (v) => versions.push(v));
  return versions;
}

/**
 * etcd's backend stores a version under its revision and sub-revision. In a store from
 * `kubun restore` or `kubun clone`, all keys of one transaction have sub-revision 0, because etcd's
 * API does not return it. This renumbers them in place.
 */
function* makeRevisionsUnique(sorted: Version[]): Generator<void, void> {
  for (let i = 1; i < sorted.length; i++) {
    const [previous, v] = [sorted[i - 1]!, sorted[i]!];
    if (byRevision(previous, v) >= 0)
      sorted[i] = new Version(
        v.keyString,
        v.value,
        v.createRevision,
        v.modRevision,
        v.version,
        v.lease,
        previous.subRevision + 1,
      );
    if (i % ITEMS_PER_YIELD === 0) yield;
  }
}

/** Visits the pairs as of a revision in key order. Yields as collectVersions() does. */
export function* visitKeyValuesAt(
  { keys }: Mvcc,
  revision: number,
  visit: (v: Version) => void,
): Generator<void, void> {
  for (let start: string | undefined = ""; start !== undefined;) {
    let next: string | undefined;
    let seen = 0;
    keys.scan({ start, end: undefined }, (record, key) => {
      if (seen++ === ITEMS_PER_YIELD) {
        next = key;
        return false;
      }
      const v = record.at(revision);
      if (v) visit(v);
      return true;
    });
    start = next;
    yield;
  }
}

/** Visits the changes in a range of revisions. */
export function* visitChanges(
  log: EventLog,
  from: number,
  to: number,
  visit: (v: Version) => void,
): Generator<void, void> {
  for (let r = Math.max(from, log.firstRevision); r <= to; r++) {
    log.visit(r, ({ kv }) => visit(kv));
    if (r % ITEMS_PER_YIELD === 0) yield;
  }
}

/** A merge sort by revision that yields regularly. It modifies `items`. */
export function* sortByRevisionYielding(items: Version[]): Generator<void, Version[]> {
  let from = items;
  for (let i = 0; i < from.length; i += ITEMS_PER_YIELD) {
    const run = from.slice(i, i + ITEMS_PER_YIELD).sort(byRevision);
    for (let k = 0; k < run.length; k++) from[i + k] = run[k]!;
    yield;
  }
  let to = new Array<Version>(from.length);
  for (let width = ITEMS_PER_YIELD; width < from.length; width *= 2) {
    for (let start = 0; start < from.length; start += 2 * width) {
      const middle = Math.min(start + width, from.length);
      const end = Math.min(start + 2 * width, from.length);
      let a = start;
      let b = middle;
      for (let k = start; k < end; k++) {
        to[k] =
          b >= end || (a < middle && byRevision(from[a]!, from[b]!) <= 0) ? from[a++]! : from[b++]!;
        if (k % ITEMS_PER_YIELD === ITEMS_PER_YIELD - 1) yield;
      }
    }
    [from, to] = [to, from];
  }
  return from;
}
