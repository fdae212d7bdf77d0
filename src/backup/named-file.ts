// Writes a backup to a file that the user has named. What it must not replace gets a suffix, or the
// new backup does, rather than a refusal, because scripts rely on the command's success.
import { UsageError } from "../api/options/usage-error.ts";
import { errorCode } from "../platform/errors.ts";
import type { Contents } from "./contents.ts";
import { type BackupLocation, listIfAllowed } from "./location.ts";
import { readAllStored } from "./prune.ts";
import { mayReplace } from "./retention.ts";

/** Nothing but the user deletes a file that was set aside, so this bounds their number. */
const MAX_SET_ASIDE = 10;

export interface NewBackup {
  clusterId: string;
  /** Takes the backup. */
  content(): AsyncIterable<Uint8Array>;
  /** Is called after the content has ended. */
  contents(): Contents;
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

/** A backup of this cluster, a "foreign" file, or nothing. An empty file is nothing. */
async function occupantOf(
  location: BackupLocation,
  name: string,
  clusterId: string,
): Promise<Contents | "foreign" | undefined> {
  const head = await location.head(name, 1);
  if (!head) return (await listIfAllowed(location)).includes(name) ? "foreign" : undefined;
  if (head.length === 0) return undefined;
  const [stored] = await readAllStored(location, [name]);
  return stored?.header.cluster.id === clusterId ? stored : "foreign";
}

/** Returns the name that the new backup has got. */
export async function writeNamedBackup(
  location: BackupLocation,
  name: string,
  { clusterId, content, contents }: NewBackup,
  note: (line: string) => void,
): Promise<string> {
  if (!(await location.head(name, 1))) {
    await writeUnseen(location, name, content());
    return name;
  }
  const path = location.displayPath;
  const occupant = (file: string) => occupantOf(location, file, clusterId);
  const isSetAside = new RegExp(`^${RegExp.escape(name)}\\.(replaced|incomplete)-\\d+$`);
  const kept = (await listIfAllowed(location)).filter((each) => isSetAside.test(each)).sort();
  if (kept.length >= MAX_SET_ASIDE && (await occupant(name)) === "foreign")
    throw new UsageError(
      `${path(name)} is no backup of this cluster, and ${kept.length} files are already kept beside it (.replaced-TIME): delete those that you do not need, or choose another name`,
    );

  async function setAside(file: string): Promise<void> {
    const aside = `${name}.replaced-${Date.now()}`;
    await location.keepAs(file, aside);
    note(`${path(file)} was no readable backup of this cluster, so it is kept as ${path(aside)}.`);
  }

  async function makeRoom(): Promise<string> {
    const current = await occupant(name);
    if (current === "foreign") await setAside(name);
    if (current === "foreign" || !current) return name;
    const replaces = mayReplace(contents(), current);
    const side = `${name}.${replaces ? "previous" : "incomplete"}`;
    const earlier = await occupant(side);
    if (earlier === "foreign") await setAside(side);
    if (!replaces) {
      note(`${path(name)} is unchanged, because the new backup lacks a part that it has.`);
      return side;
    }
    if (typeof earlier === "object" && !mayReplace(current, earlier)) return name;
    await location.keepAs(name, side);
    note(`The backup from ${current.header.takenAt} is kept as ${path(side)}.`);
    return name;
  }

  const written = await location.replace(name, content, makeRoom);
  if (kept.length > 0) note(`These stay until you delete them: ${kept.map(path).join(", ")}`);
  return written;
}
