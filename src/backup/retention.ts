// Decides which backups a new one makes obsolete. No backup gives way to one that holds less, and
// the number that stay for this reason is bounded for each volume.
import { refersTo } from "../cluster/images/needed.ts";
import { FORMAT } from "../migrations/format.ts";
import type { Contents } from "./contents.ts";
import type { BackupHeader, SavedVolume } from "./state.ts";

export type Stored = Contents & { name: string };

/** A volume that shrinks to less than this part of its size has probably lost its data. */
const MIN_REMAINDER = 0.1;
/** Of a volume's earlier states that no later backup covers, these many stay, and the largest. */
const MAX_STATES = 3;

/** Milliseconds in which a deletion may turn out to be an accident. */
const REGRET_PERIOD = 14 * 86_400_000;

type Copy = Partial<SavedVolume>;

export const isWiped = (size: number, before: number): boolean => size < before * MIN_REMAINDER;

/** Whether `later` is a later state of the same data. */
function covers(later: Copy, earlier: Copy): boolean {
  // Earlier formats have no size, and may hold anything.
  const { size = 1, mark } = earlier;
  const isSameDirectory = !mark || !later.mark || mark === later.mark;
  const hasLostData = later.wipedAt !== earlier.wipedAt || isWiped(later.size ?? size, size);
  return size === 0 || (isSameDirectory && !hasLostData);
}

/** @param others newest first */
function lastCopiesOfVolume(name: string, newest: Contents, others: readonly Stored[]): Stored[] {
  const copyIn = ({ volumes }: Contents): Copy | undefined => volumes?.get(name);
  const needed: Stored[] = [];
  for (const old of others) {
    const copy = copyIn(old);
    const later = [newest, ...needed].flatMap((each) => copyIn(each) ?? []);
    if (copy && !later.some((each) => covers(each, copy))) needed.push(old);
  }
  const sizeIn = (each: Stored): number => copyIn(each)!.size ?? Number.POSITIVE_INFINITY;
  const largest = needed.reduce((a, b) => (sizeIn(a) > sizeIn(b) ? a : b), needed[0]!);
  return needed.filter((each, i) => i < MAX_STATES || each === largest);
}

function describeCopy(name: string, newest: Contents, old: Contents): string {
  const now = newest.volumes?.get(name);
  if (!now) return `has the volume ${name}`;
  const { mark = now.mark } = old.volumes!.get(name)!;
  const isSame = !now.mark || mark === now.mark;
  const change = isSame ? "lost most of its data" : "got another directory";
  return `has the volume ${name} from before it ${change}`;
}

/** Names each volume with data and each namespace, as the object of a sentence. */
const deletableIn = ({ volumes, header }: Contents): string[] => [
  ...(header.namespaces ?? []).map((name) => `the namespace ${name}`),
  ...[...(volumes ?? [])].flatMap(([name, { size }]) => (size === 0 ? [] : `the volume ${name}`)),
];

/** The last backups before the latest deletions, each with something that it has. */
function lastCopiesOfDeleted(newest: Contents, others: readonly Stored[]): [Stored, string][] {
  const seen = new Set([
    ...deletableIn(newest),
    ...newest.named.values().map((name) => `the volume ${name}`),
  ]);
  const since = Date.parse(newest.header.takenAt) - REGRET_PERIOD;
  const copies: [Stored, string][] = [];
  const recent = others.filter(({ header }) => Date.parse(header.takenAt) > since);
  for (const old of recent) {
    const deleted = deletableIn(old).filter((each) => !seen.has(each));
    if (deleted[0]) copies.push([old, deleted[0]]);
    for (const each of deleted) seen.add(each);
  }
  const last = copies.slice(0, MAX_STATES);
  // A volume's last state before its deletion may itself have lacked earlier data.
  const earlier = last
    .flatMap(([old]) => [...(old.volumes?.keys() ?? [])])
    .filter((name) => !newest.named.has(name))
    .flatMap((name) =>
      lastCopiesOfVolume(name, newest, recent)
        .filter((old) => old.volumes!.get(name)!.size !== 0)
        .map((old): [Stored, string] => [old, `the volume ${name}`]),
    );
  return [...earlier, ...last];
}

/**
 * The backups with data that `newest` lacks, each with the reason. Also the last backup of
 * each kubun with an earlier format, which cannot restore the newer ones.
 */
function lastCopies(newest: Contents, others: readonly Stored[]): Map<string, string> {
  const copies = new Map<string, string>();
  for (const [old, what] of lastCopiesOfDeleted(newest, others))
    copies.set(old.name, `has ${what}`);
  for (const volume of newest.named)
    for (const old of lastCopiesOfVolume(volume, newest, others))
      copies.set(old.name, describeCopy(volume, newest, old));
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
  const needed = lastCopies(newest, comparable);
  const surplus = comparable
    .filter((old) => !hasMissingVolume(newest, old))
    .slice(keep - 1)
    .map(({ name }) => name);
  return {
    obsolete: surplus.filter((name) => !needed.has(name)).reverse(),
    spared: new Map([...needed].filter(([name]) => surplus.includes(name))),
  };
}
