// Empty directories on the machine, over which containers mount a node's own directories. Removing
// one would unmount it in every container, so they stay until the last cluster stops.

import { appendFileSync, chmodSync, existsSync, mkdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { readText } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { removeDirIfEmpty } from "../../platform/remove-tree.ts";
import { SHARED_DIR } from "./changes.ts";

/** One path per line. Nodes in several processes append to it at the same time. */
const createdFile = join(SHARED_DIR, "mount-points");

function create(path: string): void {
  if (existsSync(path)) return;
  create(dirname(path));
  appendFileSync(createdFile, `${path}\n`);
  // Recursive, because another node may create it at the same time.
  mkdirSync(path, { recursive: true });
  chmodSync(path, 0o755);
}

/** Creates a mount point. Returns false if that fails, as on a read-only file system. */
export function ensureMountPoint(path: string): boolean {
  try {
    create(path);
    return true;
  } catch (error) {
    logger("kubun").warn(
      "Failed to create a mount point; pods see the node's directory only through a hostPath of its own",
      {
        path,
        err: error,
      },
    );
    return false;
  }
}

/** Removes the mount points that were created, except those that are no longer empty. */
export function removeMountPoints(): void {
  const deepestFirst = (readText(createdFile) ?? "")
    .split("\n")
    .sort((a, b) => b.length - a.length);
  for (const path of deepestFirst) if (existsSync(path)) removeDirIfEmpty(path);
  rmSync(createdFile, { force: true });
}
