// Names a cluster's backups NAME-ID-TIME[.SERIES].backup, and orders them. A new series begins each
// time that the clock is found to have gone back, so times are compared only within one.
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { PARTIAL_SUFFIX } from "../platform/files.ts";

interface Position {
  series: number;
  time: string;
}

/** Undefined for a file that is no backup of this cluster. */
function positionOf(name: string, id: string): Position | undefined {
  const match = new RegExp(`^[^/]+-${id}-(\\d{8}T\\d{6}Z)(?:\\.(\\d+))?\\.backup$`).exec(name);
  return match ? { series: Number(match[2] ?? 0), time: match[1]! } : undefined;
}

/** What the names of one cluster's backups have in common. Any other name stays as it is. */
export const withoutTime = (name: string): string =>
  name.replace(/(-[0-9a-f]{8})-\d{8}T\d{6}Z(\.\d+)?\.backup$/, "$1/");

const compare = (a: Position, b: Position): number =>
  a.series - b.series || a.time.localeCompare(b.time);

/** This cluster's backups among `names`. */
export function newestFirst(names: readonly string[], id: string): (Position & { name: string })[] {
  const backups = names.flatMap((name) => {
    const position = positionOf(name, id);
    return position ? [{ ...position, name }] : [];
  });
  return backups.sort((a, b) => compare(b, a));
}

/** The file name of a backup that follows those in `existing`. */
export function backupName(
  { name = "kubun", id }: Pick<ClusterFile, "name" | "id">,
  now: Date,
  existing: readonly string[],
): string {
  const time = now.toISOString().replace(/[-:]|\.\d+/g, "");
  const [last = { series: 0, time }] = newestFirst(existing, id);
  const series = time < last.time ? last.series + 1 : last.series;
  return `${name}-${id}-${time}${series > 0 ? `.${series}` : ""}.backup`;
}

/** The partial files that this cluster's backups before `newest` have left when they were killed. */
export const abandonedPartials = (
  names: readonly string[],
  { id }: Pick<ClusterFile, "id">,
  newest: string,
): string[] =>
  names.filter((name) => {
    const position = PARTIAL_SUFFIX.test(name) && positionOf(name.replace(PARTIAL_SUFFIX, ""), id);
    return position && compare(position, positionOf(newest, id)!) < 0;
  });
