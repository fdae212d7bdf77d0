import { constants } from "node:fs";
import { type FileHandle, open, realpath } from "node:fs/promises";

/**
 * The only permitted symlink target. cri-dockerd creates container logs as symlinks to Docker's
 * JSON log files.
 */
const DOCKER_LOG_PATH = /\/containers\/([0-9a-f]{64})\/\1-json\.log$/;

/**
 * Opens a container log for reading. Other symbolic links are rejected: a container that mounts the
 * log directory could use one to expose any host file.
 */
export async function openLog(path: string): Promise<FileHandle> {
  const flags = constants.O_RDONLY | constants.O_NOFOLLOW;
  try {
    return await open(path, flags);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ELOOP") throw error;
    const target = await realpath(path);
    if (!DOCKER_LOG_PATH.test(target))
      throw new Error(`log file ${path} is a symbolic link, which is not followed`, {
        cause: error,
      });
    return await open(target, flags);
  }
}
