// Checks that revisions order writes consistently with real time, and that reads and watches show
// that order. The reference is the store's complete history, for example from a watch at
// revision 1.
import type { Value } from "./linearizability.ts";

/** The state of one key after one revision. */
export interface Change {
  key: string;
  /** null: deleted. */
  value: Value;
  revision: number;
}

interface Call {
  client: number;
  /** When the call began, on a clock that all clients share. */
  call: number;
  /** When the response arrived, or Infinity if none did. */
  return: number;
}

/** A put, a delete or a transaction. Values must be unique among all writes. */
export interface Write extends Call {
  /**
   * The write's effects on keys, in the order of its operations. An acknowledged write that changed
   * nothing has none.
   */
  changes: { key: string; value: Value }[];
  /** The revision in the response's header. */
  revision?: number;
}

/** A range request that received a response. */
export interface Read extends Call {
  /** Whether a key is within the requested range. */
  includes: (key: string) => boolean;
  found: { key: string; value: string; modRevision: number }[];
  /** The revision in the response's header. */
  revision: number;
  /** A serializable read may be stale. */
  serializable?: boolean;
}

/** One watch response. Without changes, it is a progress notification. */
export interface Delivery {
  /** The header's revision. */
  revision: number;
  changes: Change[];
}

const MAX_REPORTED = 20;

/** Throws if there are violations. */
export function assertNoViolations(what: string, violations: readonly string[]): void {
  if (violations.length === 0) return;
  const more =
    violations.length > MAX_REPORTED ? [`and ${violations.length - MAX_REPORTED} more`] : [];
  throw new Error(
    `${what}:\n${[...violations.slice(0, MAX_REPORTED), ...more].map((v) => `  ${v}`).join("\n")}`,
  );
}

const nameOf = (c: Call) => `client ${c.client} [${c.call}, ${c.return}]`;
const formatChanges = (changes: readonly { key: string; value: Value }[]) =>
  changes.map((c) => `${c.key}=${c.value}`).join(" ");

/** Returns one line per violation. */
export function checkRevisions(
  history: readonly Change[],
  writes: readonly Write[],
  reads: readonly Read[],
): string[] {
  const revisions = byRevision(history);
  return [
    ...checkHistory(history),
    ...matchWrites(revisions, writes).violations,
    ...checkRealTime(revisions, writes, reads),
    ...checkReads(history, reads),
  ];
}

function byRevision(history: readonly Change[]): Map<number, Change[]> {
  const revisions = new Map<number, Change[]>();
  for (const c of history) {
    const list = revisions.get(c.revision);
    if (list) list.push(c);
    else revisions.set(c.revision, [c]);
  }
  return revisions;
}

function checkHistory(history: readonly Change[]): string[] {
  const violations: string[] = [];
  const seen = new Set<string>();
  for (const [i, c] of history.entries()) {
    if (i > 0 && history[i - 1]!.revision > c.revision)
      violations.push(`the history has ${c.revision} after ${history[i - 1]!.revision}`);
    const id = `${c.revision} ${c.key}`;
    if (seen.has(id))
      violations.push(`the history has key ${c.key} twice at revision ${c.revision}`);
    seen.add(id);
  }
  return violations;
}

/**
 * Attributes each revision to a write, by its response or else by its changes. Identical deletes
 * are matched in call order, which fits real time if any assignment does.
 */
function matchWrites(revisions: ReadonlyMap<number, Change[]>, writes: readonly Write[]) {
  const violations: string[] = [];
  const owner = new Map<number, Write>();
  const unanswered = new Map<string, Write[]>();
  for (const w of writes.toSorted((a, b) => a.call - b.call)) {
    if (w.revision === undefined) {
      const list = unanswered.get(formatChanges(w.changes)) ?? [];
      unanswered.set(formatChanges(w.changes), [...list, w]);
      continue;
    }
    if (w.changes.length === 0) continue;
    const other = owner.get(w.revision);
    if (other)
      violations.push(`${nameOf(w)} and ${nameOf(other)} were both told revision ${w.revision}`);
    owner.set(w.revision, w);
    const actual = formatChanges(revisions.get(w.revision) ?? []);
    if (actual !== formatChanges(w.changes))
      violations.push(
        `${nameOf(w)} was told revision ${w.revision} for ${formatChanges(w.changes)}, which has ${actual || "nothing"}`,
      );
  }
  for (const [revision, changes] of revisions) {
    if (owner.has(revision)) continue;
    const write = unanswered.get(formatChanges(changes))?.shift();
    if (write) owner.set(revision, write);
    else violations.push(`nobody asked for revision ${revision}: ${formatChanges(changes)}`);
  }
  return { violations, owner };
}

/**
 * If a call starts after a response with revision R, a write must get a revision above R, and a
 * read must see at least R.
 */
function checkRealTime(
  revisions: ReadonlyMap<number, Change[]>,
  writes: readonly Write[],
  reads: readonly Read[],
): string[] {
  interface OrderedCall extends Call {
    revision: number;
    /** Whether the call created this revision. */
    createsRevision: boolean;
  }
  const { owner } = matchWrites(revisions, writes);
  const calls: OrderedCall[] = [
    ...[...owner].map(([revision, w]) => ({ ...w, revision, createsRevision: true })),
    ...writes
      .filter((w) => w.revision !== undefined && w.changes.length === 0)
      .map((w) => ({ ...w, revision: w.revision!, createsRevision: false })),
    ...reads.filter((r) => !r.serializable).map((r) => ({ ...r, createsRevision: false })),
  ];
  const byCall = calls.toSorted((a, b) => a.call - b.call);
  const byReturn = calls.toSorted((a, b) => a.return - b.return);
  const violations: string[] = [];
  let newest: OrderedCall | undefined;
  let n = 0;
  for (const p of byCall) {
    for (; byReturn[n]!.return < p.call; n++)
      if (!newest || byReturn[n]!.revision > newest.revision) newest = byReturn[n];
    if (
      !newest ||
      newest.revision < p.revision ||
      (newest.revision === p.revision && !p.createsRevision)
    )
      continue;
    violations.push(
      `${nameOf(p)} has revision ${p.revision}, but began after ${nameOf(newest)} was told ${newest.revision}`,
    );
  }
  return violations;
}

/** Each read must find what the history had at its revision. */
function checkReads(history: readonly Change[], reads: readonly Read[]): string[] {
  const violations: string[] = [];
  const state = new Map<string, Change>();
  const show = (list: { key: string; value: Value; revision: number }[]) =>
    list
      .map((c) => `${c.key}=${c.value}@${c.revision}`)
      .sort()
      .join(" ");
  let n = 0;
  for (const read of reads.toSorted((a, b) => a.revision - b.revision)) {
    for (; n < history.length && history[n]!.revision <= read.revision; n++) {
      const c = history[n]!;
      if (c.value === null) state.delete(c.key);
      else state.set(c.key, c);
    }
    const expected = show([...state.values()].filter((c) => read.includes(c.key)));
    const found = show(read.found.map((f) => ({ ...f, revision: f.modRevision })));
    if (expected === found) continue;
    violations.push(
      `${nameOf(read)} read at revision ${read.revision} ${found || "nothing"}; there was ${expected || "nothing"}`,
    );
  }
  return violations;
}

export interface RecordedWatch {
  /** The first revision that was asked for. */
  start: number;
  includes: (key: string) => boolean;
  /** The responses in order, across reconnects. */
  deliveries: readonly Delivery[];
  /** All events up to this revision must have been delivered. */
  through: number;
  /** Whether a revision may be split across responses. */
  fragments?: boolean;
}

/** Returns a watch's gaps, duplicates, reorderings and split revisions. */
export function checkWatch(history: readonly Change[], watch: RecordedWatch): string[] {
  const violations: string[] = [];
  let last = watch.start - 1;
  let progress = 0;
  const delivered: Change[] = [];
  for (const d of watch.deliveries) {
    for (const [i, c] of d.changes.entries()) {
      const sameAnswer = i > 0 || watch.fragments;
      if (c.revision < last || (c.revision === last && !sameAnswer))
        violations.push(`revision ${c.revision} (${formatChanges([c])}) came after ${last}`);
      if (c.revision <= progress)
        violations.push(
          `revision ${c.revision} (${formatChanges([c])}) came after progress to ${progress}`,
        );
      last = Math.max(last, c.revision);
      delivered.push(c);
    }
    if (d.changes.length === 0) progress = Math.max(progress, d.revision);
    else if (d.revision < last)
      violations.push(`an answer with revision ${last} has ${d.revision} in its header`);
  }
  const end = Math.max(last, watch.through);
  const expected = history.filter(
    (c) => c.revision >= watch.start && c.revision <= end && watch.includes(c.key),
  );
  const lines = (list: readonly Change[]) => list.map((c) => `${c.revision} ${formatChanges([c])}`);
  const [expectedLines, deliveredLines] = [lines(expected), lines(delivered)];
  const counts = new Map<string, number>();
  for (const l of deliveredLines) counts.set(l, (counts.get(l) ?? 0) + 1);
  for (const l of expectedLines) {
    const n = counts.get(l) ?? 0;
    if (n === 0) violations.push(`missed ${l}`);
    if (n > 1) violations.push(`had ${n} times ${l}`);
    counts.delete(l);
  }
  for (const l of counts.keys()) violations.push(`had ${l}, which never happened`);
  if (violations.length === 0 && expectedLines.join("\n") !== deliveredLines.join("\n"))
    violations.push("changes of one revision came out of order");
  return violations;
}
