// Temporary directories that do not outlast their process for long. Each is locked while it is in
// use, so the next process can tell which ones a killed process has left.

import { fstatSync, lstatSync, mkdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type FileLock, tryLockDirectory } from "./file-lock.ts";
import { readdirOrEmpty } from "./files.ts";
import { logger } from "./log.ts";
import { removeTree } from "./remove-tree.ts";

export interface TemporaryDirectory extends Disposable {
  readonly path: string;
}

/** No user chooses such a name. */
const NAME = /^kubun-[a-z]+-[0-9a-f]{16}\.tmp$/;

/** Returns undefined if another process has the directory, or has deleted it. */
function tryClaim(path: string): FileLock | undefined {
  try {
    const lock = tryLockDirectory(path);
    if (lock && fstatSync(lock.fd).nlink > 0) return lock;
    lock?.[Symbol.dispose]();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
  return undefined;
}

async function removeAbandoned(parent: string): Promise<void> {
  for (const name of await readdirOrEmpty(parent)) {
    const path = join(parent, name);
    const stats = NAME.test(name) ? lstatSync(path, { throwIfNoEntry: false }) : undefined;
    if (!stats?.isDirectory() || stats.uid !== process.getuid?.()) continue;
    using lock = tryClaim(path);
    if (lock) await removeTree(path);
  }
}

/** Deletes this user's temporary directories whose process is gone. Never rejects. */
export const removeAbandonedDirectories = (parent: string = tmpdir()): Promise<void> =>
  removeAbandoned(parent).catch((err: unknown) =>
    logger("kubun").info("Failed to delete an abandoned temporary directory", { err }, 1),
  );

/**
 * Creates a private directory, and deletes the abandoned ones of this user. Disposing of
 * the result deletes it, and so does `process.exit`.
 *
 * @param purpose lowercase letters for its name
 */
export async function temporaryDirectory(
  purpose: string,
  parent: string = tmpdir(),
): Promise<TemporaryDirectory> {
  await removeAbandonedDirectories(parent);
  for (;;) {
    const random = crypto.getRandomValues(Buffer.alloc(8)).toString("hex");
    const path = join(parent, `kubun-${purpose}-${random}.tmp`);
    mkdirSync(path, { mode: 0o700 });
    // Another process may take it for abandoned before this one has the lock.
    const lock = tryClaim(path);
    if (!lock) continue;
    const remove = (): void => {
      using _ = lock;
      process.off("exit", remove);
      rmSync(path, { recursive: true, force: true });
    };
    process.on("exit", remove);
    return { path, [Symbol.dispose]: remove };
  }
}
