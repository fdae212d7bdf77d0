// Remembers when a backup has found a volume wiped. An application soon fills it again, and its size
// alone would then let the new data pass for the old.
import type { DataDir } from "../cluster/model/data-dir.ts";
import { VOLUME_SIZES_FILE } from "../cluster/model/layout.ts";
import { ignoreSystemError, tryReadJson } from "../cluster/model/state-dir.ts";
import { writeDurable } from "../platform/files.ts";
import { isWiped } from "./retention.ts";
import type { BackupPart, SavedVolume } from "./state.ts";

/** Passes the parts on, with `wipedAt` set in the records of volumes. */
export async function* markingWipes(
  parts: AsyncIterable<BackupPart>,
  dir: DataDir,
): AsyncGenerator<BackupPart> {
  const file = dir.file(VOLUME_SIZES_FILE);
  const last = new Map((tryReadJson<SavedVolume[]>(file) ?? []).map((each) => [each.name, each]));
  let named: Set<string> | undefined;
  for await (const part of parts) {
    if (part.type === "header" && part.volumes)
      named = new Set([...part.volumes.held, ...part.volumes.absent]);
    if (part.type === "volume") {
      const before = last.get(part.name);
      const isNewWipe = before && before.mark === part.mark && isWiped(part.size, before.size);
      last.set(part.name, { ...part, wipedAt: isNewWipe ? Date.now() : before?.wipedAt });
    }
    yield part.type === "volume" ? last.get(part.name)! : part;
  }
  if (!named || last.size === 0) return;
  try {
    writeDurable(file, JSON.stringify([...last.values()].filter(({ name }) => named.has(name))));
  } catch (error) {
    // A full or read-only disk may still be backed up.
    ignoreSystemError(error);
  }
}
