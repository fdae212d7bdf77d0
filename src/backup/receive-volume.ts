// Gives a node a volume. Its directory appears only once all its data is on the disk.
import { existsSync, mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { RESTORED_VOLUMES_DIR } from "../cluster/model/layout.ts";
import { type NodeHome, volumesDirOf } from "../cluster/model/node-layout.ts";
import { errorCode } from "../platform/errors.ts";
import { syncDirectory } from "../platform/files.ts";
import { makePrivateDirectory } from "../platform/linux/private-directory.ts";
import { removeTree } from "../platform/remove-tree.ts";
import { readAtRest } from "./read-volumes.ts";
import { type BackupPart, isFilePart } from "./state.ts";
import { killUsers } from "./volume-writers.ts";
import { syncFileSystem, TreeWriter } from "./write-tree.ts";

export interface Destination {
  directory: string;
  /** Set if the node has the directory. Its data then gets this name, beside it. */
  asideName?: string | undefined;
}

/** Reads a directory as the volume that `receiveVolume` expects. */
export async function* partsOfVolume(from: string, directory: string): AsyncGenerator<BackupPart> {
  const path = `${RESTORED_VOLUMES_DIR}/${directory}`;
  for (const part of readAtRest({ hostPath: from, path, tops: [path], volumes: [directory] })) {
    if (part.type === "missing") throw new Error(part.why);
    yield part;
  }
}

/**
 * A repeat sets nothing aside, because pods may have written to the backup's data since.
 * @param from a directory of this machine, which is used up
 */
async function put(home: NodeHome, { directory, asideName }: Destination, from: string) {
  const path = join(volumesDirOf(home), directory);
  const aside = asideName && join(volumesDirOf(home), asideName);
  if (aside && !existsSync(aside)) renameSync(path, aside);
  if (!existsSync(path)) renameSync(from, path);
  else if (!aside) throw new Error(`${path} exists`);
  syncDirectory(volumesDirOf(home));
  if (aside) await killUsers(home, aside);
}

/** Returns lines for the user, about what could not be stored. */
export async function receiveVolume(
  home: NodeHome,
  to: Destination,
  parts: AsyncIterable<BackupPart>,
): Promise<string[]> {
  const { directory, asideName = directory } = to;
  for (const name of [directory, asideName])
    if (!/^(\.set-aside-)?\w[^/]*$/.test(name))
      throw new Error(`invalid volume ${JSON.stringify(name)}`);
  makePrivateDirectory(volumesDirOf(home));
  const temporary = join(volumesDirOf(home), `.incoming-${directory.slice(0, 64)}`);
  await removeTree(temporary);
  mkdirSync(temporary, { mode: 0o700 });
  await using _ = { [Symbol.asyncDispose]: () => removeTree(temporary) };
  using writer = new TreeWriter(temporary);
  for await (const part of parts) if (isFilePart(part)) writer.add(part);
  await writer.finish();
  syncFileSystem(temporary);
  await put(home, to, join(temporary, RESTORED_VOLUMES_DIR, directory));
  return writer.losses.notes();
}

/** Like `receiveVolume`, from a directory of this machine, which may be used up. */
export async function moveVolumeIn(
  home: NodeHome,
  to: Destination,
  from: string,
): Promise<string[]> {
  makePrivateDirectory(volumesDirOf(home));
  try {
    await put(home, to, from);
    return [];
  } catch (error) {
    if (errorCode(error) !== "EXDEV") throw error;
    return await receiveVolume(home, to, partsOfVolume(from, to.directory));
  }
}
