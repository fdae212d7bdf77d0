// Deletes a cluster's oldest backups.

import { refersTo } from "../cluster/images/needed.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { FORMAT } from "../migrations/format.ts";
import { errorCode } from "../platform/errors.ts";
import { decodeArchive } from "./archive.ts";
import { type BackupLocation, isMissing } from "./location.ts";
import { backupsToPrune, newestFirst } from "./names.ts";
import type { BackupHeader } from "./state.ts";

async function headerOf(location: BackupLocation, name: string): Promise<BackupHeader> {
  const path = location.displayPath(name);
  for await (const first of decodeArchive(location.read(name), path))
    if (first.type === "header") return first;
    else break;
  throw new Error(`${path} is damaged: it has no header`);
}

/** A header that says nothing of images has none, so a backup with or without them replaces it. */
const replaces = (newest: BackupHeader, old: BackupHeader): boolean =>
  old.hasVolumes === newest.hasVolumes &&
  (old.hasImages === undefined || old.hasImages === newest.hasImages);

/** A header without the list may have any volume. */
const hasLostVolume = (newest: BackupHeader, old: BackupHeader): boolean =>
  (newest.volumes?.lost ?? []).some((name) => old.volumes?.held.includes(name) ?? true);

/**
 * For each volume and image that `newest` names but lacks, the last backup that has it. Also the last
 * backup of each kubun with an earlier format, which cannot restore the newer ones.
 * @param others newest first
 */
function lastCopies(
  newest: BackupHeader,
  others: readonly (BackupHeader & { name: string })[],
): Map<string, string> {
  const copies = new Map<string, string>();
  for (const volume of newest.volumes?.absent ?? []) {
    const last = others.find(({ volumes }) => volumes?.held.includes(volume));
    if (last) copies.set(last.name, `has the volume ${volume}`);
  }
  for (const image of newest.images?.absent ?? []) {
    const last = others.find(({ images }) => images?.held.some((each) => refersTo(image, each)));
    if (last) copies.set(last.name, `has the image ${image}`);
  }
  // The format alone does not tell: this kubun also backs up clusters that it has not converted yet.
  const earlier = others.filter(
    ({ cluster, version }) => cluster.format < FORMAT && version !== newest.version,
  );
  for (const [version, [last]] of Map.groupBy(earlier, (each) => each.version))
    copies.set(last!.name, `kubun ${version} can restore`);
  return copies;
}

/** Whether the location works, and this one file is damaged, of a newer format, or in Glacier. */
const concernsOnlyTheFile = (error: unknown): boolean =>
  ["", "InvalidObjectState"].includes(errorCode(error));

/**
 * Deletes a cluster's oldest backups, so that `keep` remain that have the same parts as `newest`.
 * Backups with other parts are counted apart. One that cannot be read, or has a volume that is now
 * lost, is neither counted nor deleted. Those of `lastCopies` stay.
 *
 * @throws before it deletes anything, unless the location lists `newest` and can read it
 */
export async function pruneBackups(
  location: BackupLocation,
  cluster: Pick<ClusterFile, "id">,
  newest: string,
  keep: number,
  note: (line: string) => void,
): Promise<void> {
  const names = new Set(await location.list());
  if (!names.has(newest))
    throw new Error(
      `${location.displayPath(newest)} is missing after it was written, so no older backup was deleted`,
    );
  const header = await headerOf(location, newest);
  const replaced: (BackupHeader & { name: string })[] = [];
  for (const { name } of newestFirst([...names], cluster.id)) {
    if (name === newest) continue;
    try {
      const old = await headerOf(location, name);
      if (replaces(header, old) && !hasLostVolume(header, old)) replaced.push({ ...old, name });
      else names.delete(name);
    } catch (error) {
      names.delete(name);
      if (isMissing(error)) continue;
      if (!concernsOnlyTheFile(error)) throw error;
      note(`Keeping a backup that cannot be read: ${(error as Error).message}`);
    }
  }
  const needed = lastCopies(header, replaced);
  // The oldest goes first, so a failure leaves no gap.
  for (const old of backupsToPrune([...names], cluster, newest, keep).reverse())
    if (needed.has(old))
      note(`Keeping ${location.displayPath(old)}, the last backup that ${needed.get(old)}.`);
    else await location.delete(old);
}
