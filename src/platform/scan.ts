// Visits the entries of a directory that many owners share, such as that of all pods. One that is
// damaged, or that another program has put there, is logged and skipped.

import { existsSync, readdirSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { errorMessage } from "./errors.ts";
import { readdirOrEmpty } from "./files.ts";
import { logger } from "./log.ts";

const MAX_REMEMBERED = 1000;
/** What was logged already. Most scans are periodic. */
const logged = new Set<string>();

/** Logs an entry that a scan goes past, once for each cause. */
export function reportSkipped(path: string, error: unknown): void {
  const err = errorMessage(error);
  const key = `${path} ${err}`;
  if (logged.has(key)) return;
  if (logged.size >= MAX_REMEMBERED) logged.clear();
  logged.add(key);
  logger("files").warn("Skipping a damaged or unknown directory entry", { path, err });
}

/**
 * Returns the results of `visit`, one entry at a time, without undefined. A missing directory has
 * none. Rejects only if the directory cannot be listed.
 */
export async function scanDirectory<T>(
  dir: string,
  visit: (name: string, path: string) => T | undefined | Promise<T | undefined>,
): Promise<T[]> {
  const results: T[] = [];
  for (const name of await readdirOrEmpty(dir)) {
    const path = join(dir, name);
    try {
      const result = await visit(name, path);
      if (result !== undefined) results.push(result);
    } catch (error) {
      reportSkipped(path, error);
    }
  }
  return results;
}

/** As `scanDirectory`, without waiting. */
export function scanDirectorySync<T>(
  dir: string,
  visit: (name: string, path: string) => T | undefined,
): T[] {
  return (existsSync(dir) ? readdirSync(dir) : []).flatMap((name) => {
    const path = join(dir, name);
    try {
      const result = visit(name, path);
      return result === undefined ? [] : [result];
    } catch (error) {
      reportSkipped(path, error);
      return [];
    }
  });
}

/** Lists the directories in one, and logs its other entries. It touches no mount among them. */
export async function subdirectoriesOf(dir: string): Promise<string[]> {
  const entries = await readdir(dir, { withFileTypes: true }).catch(
    (error: NodeJS.ErrnoException) => {
      if (error.code === "ENOENT") return [];
      throw error;
    },
  );
  for (const entry of entries)
    if (!entry.isDirectory()) reportSkipped(join(dir, entry.name), "not a directory");
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => name);
}
