// Range requests over the keyspace.
import { compareBytes, spanOf } from "./key.ts";
import type { Keyspace } from "./keyspace.ts";
import { byKey, type MvccRangeResult, noBytes, type RangeRequest, Version } from "./types.ts";

type Target = NonNullable<RangeRequest["sort"]>["target"];

type Comparator = (a: Version, b: Version) => number;

const order: Record<Exclude<Target, "value">, Comparator> = {
  key: byKey,
  version: (a, b) => a.version - b.version,
  create: (a, b) => a.createRevision - b.createRevision,
  mod: (a, b) => a.modRevision - b.modRevision,
};

/** Reads each value in advance, because every comparison could otherwise decompress two blocks. */
function byValue(versions: readonly Version[]): Comparator {
  const values = new Map(versions.map((v) => [v, v.value]));
  return (a, b) => compareBytes(values.get(a)!, values.get(b)!);
}

type Filter = (v: Version) => boolean;

function filterOf(r: RangeRequest): Filter | undefined {
  const { minModRevision: a, maxModRevision: b, minCreateRevision: c, maxCreateRevision: d } = r;
  if (!a && !b && !c && !d) return undefined;
  return (v) =>
    !(
      (a && v.modRevision < a) ||
      (b && v.modRevision > b) ||
      (c && v.createRevision < c) ||
      (d && v.createRevision > d)
    );
}

/** @param currentRevision the store's latest revision, including a write transaction in progress */
export function rangeOver(
  keys: Keyspace,
  request: RangeRequest,
  currentRevision: number,
): MvccRangeResult {
  const readRevision =
    request.revision && request.revision > 0 ? request.revision : Number.POSITIVE_INFINITY;
  const span = spanOf(request.key, request.end);
  const filter = filterOf(request);
  if (span.single) {
    const found = keys.find(span.start)?.at(readRevision);
    return buildResult(
      request,
      found && (!filter || filter(found)) ? [found] : [],
      found ? 1 : 0,
      currentRevision,
    );
  }
  const readsLatest = readRevision >= currentRevision;
  const sort =
    request.sort && !(request.sort.target === "key" && !request.sort.descending)
      ? request.sort
      : undefined;
  if (request.countOnly && readsLatest)
    return { revision: currentRevision, kvs: [], count: keys.count(span), more: false };

  // One key past the limit shows whether there are more.
  const scanLimit =
    request.limit && request.limit > 0 && (!sort || sort.pageOnly) && !filter
      ? request.limit + 1
      : Number.POSITIVE_INFINITY;
  const found: Version[] = [];
  let count = 0;
  keys.scan(span, (record) => {
    const version = readsLatest
      ? record.latest.version === 0
        ? undefined
        : record.latest
      : record.at(readRevision);
    if (!version) return true;
    count++;
    if (found.length < scanLimit) found.push(version);
    return !((readsLatest || request.skipCount) && found.length >= scanLimit);
  });
  if (readsLatest && found.length >= scanLimit) count = keys.count(span);
  const matching = filter ? found.filter(filter) : found;
  if (sort) {
    const ascending = sort.target === "value" ? byValue(matching) : order[sort.target];
    matching.sort(sort.descending ? (a, b) => ascending(b, a) : ascending);
  }
  return buildResult(request, matching, count, currentRevision);
}

function buildResult(
  request: RangeRequest,
  found: Version[],
  count: number,
  revision: number,
): MvccRangeResult {
  if (request.countOnly) return { revision, kvs: [], count, more: false };
  const limit = request.limit && request.limit > 0 ? request.limit : found.length;
  const more = found.length > limit;
  const page = more ? found.slice(0, limit) : found;
  const kvs = request.keysOnly
    ? page.map((v) =>
        new Version(
          v.keyString,
          noBytes,
          v.createRevision,
          v.modRevision,
          v.version,
          v.lease,
          v.subRevision,
        ).withKeyOf(v),
      )
    : page;
  return { revision, kvs, count, more };
}
