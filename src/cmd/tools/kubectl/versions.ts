// Remembers the versions of installed kubectls, because asking one takes as long as most commands.
import { realpathSync, statSync } from "node:fs";
import { basename, dirname } from "node:path";
import { chownInUsersDirectory, makeDirectories } from "../../../cluster/model/owner.ts";
import { readText, writeAtomic } from "../../../platform/files.ts";
import { logger } from "../../../platform/log.ts";

/** Every release of kubectl has more bytes. A smaller file is a script or a shim. */
const MIN_SIZE = 32 * 2 ** 20;
/** A file can change twice within this many milliseconds, and keep its timestamps. */
const TIMESTAMP_GRANULARITY = 2000;
const MAX_RECORDS = 16;

/** Returns undefined if the program's version might change while the result stays the same. */
function identityOf(kubectl: string): string | undefined {
  const file = realpathSync(kubectl);
  const { dev, ino, size, mtimeMs, ctimeMs } = statSync(file);
  // Version managers such as mise link the name to their own program, which picks a kubectl.
  if (size < MIN_SIZE || !basename(file).startsWith("kubectl")) return undefined;
  if (ctimeMs > Date.now() - TIMESTAMP_GRANULARITY) return undefined;
  return [dev, ino, size, mtimeMs, ctimeMs].join(":");
}

/** The cache is optional: its directory may be read-only or another user's. */
function ifPossible<T>(useCache: () => T): T | undefined {
  try {
    return useCache();
  } catch (err) {
    logger("kubun").info("Failed to use the cache of kubectl's versions", { err }, 2);
    return undefined;
  }
}

/**
 * Returns a kubectl's version, and calls `ask` only if that file is new or has changed.
 * @param cacheFile has a line `IDENTITY VERSION` for each kubectl, the newest first
 */
export async function rememberedVersion(
  cacheFile: string,
  kubectl: string,
  ask: (kubectl: string) => Promise<string | undefined>,
): Promise<string | undefined> {
  const identity = ifPossible(() => identityOf(kubectl));
  if (identity === undefined) return await ask(kubectl);
  const records = ifPossible(() => readText(cacheFile))?.match(/^\S+ v\S+\n/gm) ?? [];
  const known = records.find((record) => record.startsWith(`${identity} `));
  if (known !== undefined) return known.slice(identity.length).trim();
  const version = await ask(kubectl);
  ifPossible(() => {
    if (version === undefined || identityOf(kubectl) !== identity) return;
    const text = [`${identity} ${version}\n`, ...records].slice(0, MAX_RECORDS).join("");
    makeDirectories(dirname(cacheFile));
    writeAtomic(cacheFile, text, 0o644, chownInUsersDirectory(dirname(cacheFile)));
  });
  return version;
}
