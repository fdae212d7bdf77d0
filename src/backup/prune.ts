// Deletes a cluster's oldest backups.

import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { withoutSpared } from "../migrations/backup/spared.ts";
import { errorCode } from "../platform/errors.ts";
import { readOutline } from "./archive.ts";
import { contentsOf } from "./contents.ts";
import { type BackupLocation, isMissing } from "./location.ts";
import { abandonedPartials, newestFirst } from "./names.ts";
import { type Stored, surplusOf } from "./retention.ts";

async function readStored(location: BackupLocation, name: string): Promise<Stored> {
  const tail = (length: number): Promise<Buffer> => location.tail(name, length);
  const outline = await readOutline(location.read(name), tail, location.displayPath(name));
  return { ...contentsOf(outline), name };
}

/** Whether the location works, and this one file is damaged, of a newer format, or in Glacier. */
const concernsOnlyTheFile = (error: unknown): boolean =>
  ["", "InvalidObjectState"].includes(errorCode(error));

/** Leaves out the files that are gone, and those that it reports as unreadable. */
export async function readAllStored(
  location: BackupLocation,
  names: readonly string[],
  onUnreadable?: (error: Error) => void,
): Promise<Stored[]> {
  const all: Stored[] = [];
  for (const name of names)
    try {
      all.push(await readStored(location, name));
    } catch (error) {
      if (isMissing(error)) continue;
      if (!concernsOnlyTheFile(error)) throw error;
      onUnreadable?.(error as Error);
    }
  return all;
}

/**
 * Deletes a cluster's backups beyond the count. retention.ts has the rules. One that cannot be read
 * is neither counted nor deleted.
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
  const names = await location.list();
  if (!names.includes(newest))
    throw new Error(
      `${location.displayPath(newest)} is missing after it was written, so no older backup was deleted`,
    );
  const contents = await readStored(location, newest);
  const others = await readAllStored(
    location,
    newestFirst(names, cluster.id).flatMap(({ name }) => (name === newest ? [] : name)),
    ({ message }) => note(`Keeping a backup that cannot be read: ${message}`),
  );
  const own = others.filter(({ header }) => header.cluster.id === cluster.id);
  const prunable = withoutSpared(own, keep, location.displayPath, note);
  const obsolete = surplusOf(contents, prunable, keep).map(({ name }) => name);
  // The oldest goes first, so a failure leaves no gap.
  for (const name of [...abandonedPartials(names, cluster, newest), ...obsolete])
    await location.delete(name);
}
