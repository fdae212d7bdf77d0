// Decides which backups a new one makes obsolete. One goes only if those that stay after it have all
// its namespaces, and more than half of each volume's data. There are two bounds: what was deleted is
// kept for REGRET_PERIOD, and only a few earlier states of each volume are kept.
import { refersTo } from "../cluster/images/needed.ts";
import { FORMAT } from "../migrations/format.ts";
import { survivingPart } from "./ages.ts";
import type { Contents } from "./contents.ts";
import type { BackupHeader, History, SavedVolume } from "./state.ts";

export type Stored = Contents & { name: string };

/** A volume with no more than this part of its earlier data has lost that state. */
const MIN_REMAINDER = 0.5;
/** Of a volume's lost states, these many recent ones stay, besides the largest and the first. */
const MAX_STATES = 3;

/** Milliseconds in which a loss may turn out to be an accident, from the first backup after it. */
const REGRET_PERIOD = 14 * 86_400_000;

type Copy = Partial<SavedVolume>;

/** Whether `later` is a later state of the same data. Earlier formats say nothing of either. */
function covers(later: Copy | undefined, { size = 1, ages }: Copy): boolean {
  if (!later) return false;
  const part = ages && later.ages ? survivingPart(ages, later.ages) : (later.size ?? size) / size;
  return part > MIN_REMAINDER;
}

const timeOf = ({ header }: Contents): number => Date.parse(header.takenAt);

/** When the first backup that could replace `old` was taken. Infinite if there has been none. */
function successorTime(old: Contents, all: readonly Contents[]): number {
  const times = all
    .filter((each) => hasAllParts(each.header, old.header) && timeOf(each) > timeOf(old))
    .map(timeOf);
  const recorded = all.flatMap(({ header }) => header.succession?.[old.header.takenAt] ?? []);
  return Math.min(...times, ...recorded);
}

/**
 * By `takenAt`, the volumes that had lost a backup's data at the next one. That is final: a file
 * that was cut short and has grown again only looks as it did.
 *
 * @param all newest first
 */
function lossesAmong(all: readonly Contents[]): Map<string, Set<string>> {
  const losses = new Map<string, Set<string>>();
  const add = (takenAt: string, name: string) => losses.getOrInsert(takenAt, new Set()).add(name);
  const next = new Map<string, Copy>();
  for (const { header, volumes = [] } of all) {
    for (const [takenAt, names] of Object.entries(header.losses ?? {}))
      for (const name of names) add(takenAt, name);
    for (const [name, copy] of volumes) {
      if (copy.size !== 0 && !covers(next.get(name) ?? copy, copy)) add(header.takenAt, name);
      next.set(name, copy);
    }
  }
  return losses;
}

/**
 * For the header of the next backup: what is known only from backups that its prune may delete.
 * @param existing the same cluster's, newest first
 */
export function historyOf(existing: readonly Contents[], keep: number): History {
  const history: History = { succession: {}, losses: {} };
  const losses = lossesAmong(existing);
  for (const old of existing.slice(keep)) {
    const { takenAt } = old.header;
    const time = successorTime(old, existing);
    if (Number.isFinite(time)) history.succession[takenAt] = time;
    if (losses.has(takenAt)) history.losses[takenAt] = [...losses.get(takenAt)!];
  }
  return history;
}

/** The backups that a new one may replace, newest first. */
interface Series {
  newest: Contents;
  others: readonly Stored[];
  /** Those that stay in any case. */
  counted: ReadonlySet<Stored>;
  losses: ReturnType<typeof lossesAmong>;
  /** Whether its successor is younger than REGRET_PERIOD. */
  isRecent(old: Stored): boolean;
}

/** The last backup of each state of a volume that it has lost. */
function lostStates(name: string, { newest, others, counted, losses, isRecent }: Series): Stored[] {
  const later = [newest.volumes?.get(name)];
  const lost: Stored[] = [];
  for (const old of others) {
    const copy = old.volumes?.get(name);
    if (!copy || copy.size === 0) continue;
    const isLost =
      losses.get(old.header.takenAt)?.has(name) || !later.some((each) => covers(each, copy));
    if (isLost) lost.push(old);
    if (isLost || counted.has(old)) later.push(copy);
  }
  const sizeIn = (each: Stored): number =>
    each.volumes!.get(name)!.size ?? Number.POSITIVE_INFINITY;
  const largest = lost.reduce((a, b) => (sizeIn(a) > sizeIn(b) ? a : b), lost[0]!);
  // An application that wipes its volume at each start must not push out the data from before.
  const first = lost.findLast(isRecent);
  return lost.filter((each, i) => i < MAX_STATES || each === largest || each === first);
}

function* lastCopiesOfVolumes(series: Series): Generator<[Stored, reason: string]> {
  const { newest, others, isRecent } = series;
  for (const name of new Set(others.flatMap(({ volumes }) => [...(volumes?.keys() ?? [])]))) {
    const states = lostStates(name, series);
    if (!newest.named.has(name) && states.length > 0) {
      // It dates the deletion, so it stays even if the volume was empty by then.
      const last = others.find(({ named, volumes }) => named.has(name) || volumes?.has(name))!;
      if (!isRecent(last)) continue;
      yield [last, `was taken before the volume ${name} was deleted`];
    }
    const change = newest.volumes?.has(name)
      ? " from before it lost or replaced most of its data"
      : "";
    for (const old of states) yield [old, `has the volume ${name}${change}`];
  }
}

/** One that was created again under its name has another UID, and none of its objects. */
function* lastCopiesOfNamespaces({
  newest,
  others,
  isRecent,
}: Series): Generator<[Stored, reason: string]> {
  const seen = new Set(newest.header.namespaceUids?.map(([, uid]) => uid));
  for (const old of others)
    for (const [name, uid] of old.header.namespaceUids ?? []) {
      if (!seen.has(uid) && isRecent(old))
        yield [old, `has the namespace ${name} from before its deletion`];
      seen.add(uid);
    }
}

/**
 * The backups with data that `newest` lacks, each with the reason. Also the last backup of
 * each kubun with an earlier format, which cannot restore the newer ones.
 */
function lastCopies(series: Series): Map<string, string> {
  const { newest, others } = series;
  const copies = new Map<string, string>();
  for (const [old, reason] of [...lastCopiesOfVolumes(series), ...lastCopiesOfNamespaces(series)])
    copies.set(old.name, reason);
  for (const image of newest.absentImages) {
    const last = others.find(({ images }) => images.some((each) => refersTo(image, each)));
    if (last) copies.set(last.name, `has the image ${image}`);
  }
  // The format alone does not tell: this kubun also backs up clusters that it has not converted yet.
  const earlier = others.filter(
    ({ header, isEarlierFormat }) =>
      (header.cluster.format < FORMAT || isEarlierFormat) &&
      header.version !== newest.header.version,
  );
  for (const [version, [last]] of Map.groupBy(earlier, ({ header }) => header.version))
    copies.set(last!.name, `kubun ${version} can restore`);
  return copies;
}

/** A header that says nothing of images has none, so a backup with or without them replaces it. */
export const hasSameParts = (newest: BackupHeader, old: BackupHeader): boolean =>
  old.hasVolumes === newest.hasVolumes &&
  (old.hasImages === undefined || old.hasImages === newest.hasImages);

export const hasAllParts = (newest: BackupHeader, old: BackupHeader): boolean =>
  (newest.hasVolumes || !old.hasVolumes) && (newest.hasImages || !old.hasImages);

/** A backup without the list may have any volume. */
const hasMissingVolume = (newest: Contents, old: Contents): boolean =>
  newest.missing.keys().some((name) => old.volumes?.has(name) ?? true);

export interface Selection {
  /** Oldest first. */
  obsolete: string[];
  /** Those that stay although they are beyond the count, each with the end of a sentence. */
  spared: Map<string, string>;
}

/**
 * Backups that `replaces` rejects, or that have a volume which is now missing, are neither counted
 * nor obsolete.
 *
 * @param others the same cluster's, newest first
 * @param keep how many stay, with `newest`
 */
export function selectObsolete(
  newest: Contents,
  others: readonly Stored[],
  keep: number,
  replaces: typeof hasSameParts,
): Selection {
  const comparable = others.filter(({ header }) => replaces(newest.header, header));
  const surplus = comparable.filter((old) => !hasMissingVolume(newest, old)).slice(keep - 1);
  const since = timeOf(newest) - REGRET_PERIOD;
  const needed = lastCopies({
    newest,
    others: comparable,
    counted: new Set(comparable).difference(new Set(surplus)),
    losses: lossesAmong([newest, ...others]),
    isRecent: (old) => successorTime(old, [newest, ...others]) > since,
  });
  const names = new Set(surplus.map(({ name }) => name));
  return {
    obsolete: [...names].filter((name) => !needed.has(name)).reverse(),
    spared: new Map([...needed].filter(([name]) => names.has(name))),
  };
}
