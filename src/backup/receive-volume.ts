// Adds a volume to a node. Its directory appears only once all its data is on the disk.
import { existsSync, mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { RESTORED_VOLUMES_DIR } from "../cluster/model/layout.ts";
import { errorCode } from "../platform/errors.ts";
import { syncDirectory } from "../platform/files.ts";
import { makePrivateDirectory } from "../platform/linux/private-directory.ts";
import { removeTree } from "../platform/remove-tree.ts";
import { readAtRest } from "./read-volumes.ts";
import { type BackupPart, isFilePart } from "./state.ts";
import { syncFileSystem, TreeWriter } from "./write-tree.ts";

/** Reads a directory as the volume that `receiveVolume` expects. */
export async function* partsOfVolume(from: string, directory: string): AsyncGenerator<BackupPart> {
  const path = `${RESTORED_VOLUMES_DIR}/${directory}`;
  for (const part of readAtRest({ hostPath: from, path, tops: [path], volumes: [directory] })) {
    if (part.type === "missing") throw new Error(part.why);
    yield part;
  }
}

function checkAbsent(volumesDir: string, directory: string): string {
  const path = join(volumesDir, directory);
  if (!/^\w[^/]*$/.test(directory)) throw new Error(`invalid volume ${JSON.stringify(directory)}`);
  if (existsSync(path)) throw new Error(`${path} exists`);
  makePrivateDirectory(volumesDir);
  return path;
}

/** Returns lines for the user, about what could not be stored. */
export async function receiveVolume(
  volumesDir: string,
  directory: string,
  parts: AsyncIterable<BackupPart>,
): Promise<string[]> {
  const path = checkAbsent(volumesDir, directory);
  const temporary = join(volumesDir, `.incoming-${directory.slice(0, 64)}`);
  await removeTree(temporary);
  mkdirSync(temporary, { mode: 0o700 });
  await using _ = { [Symbol.asyncDispose]: () => removeTree(temporary) };
  using writer = new TreeWriter(temporary);
  for await (const part of parts) if (isFilePart(part)) writer.add(part);
  await writer.finish();
  syncFileSystem(temporary);
  renameSync(join(temporary, RESTORED_VOLUMES_DIR, directory), path);
  syncDirectory(volumesDir);
  return writer.losses.notes();
}

/** Like `receiveVolume`, from a directory of this machine, which may be used up. */
export async function moveVolumeIn(
  volumesDir: string,
  directory: string,
  from: string,
): Promise<string[]> {
  const path = checkAbsent(volumesDir, directory);
  try {
    renameSync(from, path);
  } catch (error) {
    if (errorCode(error) !== "EXDEV") throw error;
    return await receiveVolume(volumesDir, directory, partsOfVolume(from, directory));
  }
  syncDirectory(volumesDir);
  return [];
}
