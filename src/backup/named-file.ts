// Writes a backup to a file that the user has named. The file's earlier content is replaced only by
// a backup that holds no less. Otherwise one of the two gets a suffix, rather than a refusal, because
// scripts rely on the command's success. Such backups are pruned like those of a directory.
import { UsageError } from "../api/options/usage-error.ts";
import { errorCode } from "../platform/errors.ts";
import type { Contents } from "./contents.ts";
import { type BackupLocation, type Clash, listIfAllowed } from "./location.ts";
import { readAllStored } from "./prune.ts";
import { hasAllParts, type Stored, selectObsolete } from "./retention.ts";

/** Nothing but the user deletes another cluster's backup, so this bounds their number. */
const MAX_OTHER_CLUSTERS = 10;

export interface NewBackup {
  clusterId: string;
  content: AsyncIterable<Uint8Array>;
  /** Is called after the content has ended. */
  contents(): Contents;
}

/** The backups at a name and beside it, newest first. */
export async function readFamily(location: BackupLocation, name: string): Promise<Stored[]> {
  const isBeside = new RegExp(`^${RegExp.escape(name)}\\.(replaced|incomplete)-\\d+$`);
  const beside = (await listIfAllowed(location)).filter((each) => isBeside.test(each));
  const isEmpty = (await location.head(name, 1))?.length === 0;
  const all = await readAllStored(location, isEmpty ? beside : [name, ...beside]);
  return all.sort((a, b) => b.header.takenAt.localeCompare(a.header.takenAt));
}

function describeKept(old: Stored | undefined, newest: Contents, reason: string | undefined) {
  if (!old) return "was not a backup that can be read";
  if (old.header.cluster.id !== newest.header.cluster.id) return "was another cluster's backup";
  return reason ? `was the last backup that ${reason}` : "had parts that the new backup lacks";
}

/** Writes a file that this user may not read, provided that there is none yet. */
async function writeUnseen(
  location: BackupLocation,
  name: string,
  content: AsyncIterable<Uint8Array>,
): Promise<void> {
  const exists = new Error(
    `${location.displayPath(name)} exists and cannot be read, so it is not replaced: choose another name, or allow reading it`,
  );
  // Not every S3 server obeys the condition of the write.
  if ((await listIfAllowed(location)).includes(name)) throw exists;
  await location.write(name, content, true).catch((error: unknown) => {
    throw errorCode(error) === "PreconditionFailed" ? exists : error;
  });
}

async function checkFewClusters(location: BackupLocation, name: string, own: string) {
  const ids = new Set((await readFamily(location, name)).map(({ header }) => header.cluster.id));
  if (!ids.has(own) && ids.size > MAX_OTHER_CLUSTERS)
    throw new UsageError(
      `${location.displayPath(name)} and its copies (.replaced-TIME) hold the backups of ${ids.size} other clusters: delete those that you do not need, or choose another name`,
    );
}

/** Returns the name that the new backup has got. */
export async function writeNamedBackup(
  location: BackupLocation,
  name: string,
  { clusterId, content, contents }: NewBackup,
  note: (line: string) => void,
): Promise<string> {
  if (!(await location.head(name, 1))) {
    await writeUnseen(location, name, content);
    return name;
  }
  await checkFewClusters(location, name, clusterId);
  const path = location.displayPath(name);
  let obsolete: string[] = [];
  let clash: Clash | undefined;
  let message = "";
  await location.replace(name, content, async () => {
    const newest = contents();
    const family = await readFamily(location, name);
    const own = family.filter(({ header }) => header.cluster.id === clusterId);
    const selection = selectObsolete(newest, own, 1, hasAllParts);
    obsolete = selection.obsolete.filter((each) => each !== name);
    if (selection.obsolete.includes(name) || (await location.head(name, 1))?.length === 0) return;
    const old = family.find((each) => each.name === name);
    const time = Date.now();
    clash = { old: `${name}.replaced-${time}` };
    message = `${path} ${describeKept(old, newest, selection.spared.get(name))}, so it is kept as ${location.displayPath(clash.old)}.`;
    if (old && newest.missing.size + newest.missingImages.size > 0) {
      clash.new = `${name}.incomplete-${time}`;
      message = `${path} is unchanged, because the new backup is incomplete.`;
    }
    return clash;
  });
  if (clash) note(message);
  for (const each of obsolete) {
    await location.delete(each);
    note(`Deleted ${location.displayPath(each)}, which the new backup replaces.`);
  }
  return clash?.new ?? name;
}
