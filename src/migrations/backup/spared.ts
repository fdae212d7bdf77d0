// 0.11.0 kept backups beyond the count for the data in them, also those of earlier releases, and did
// not record which. So no backup without `isPrunable` is deleted.
import type { Stored } from "../../backup/retention.ts";

/**
 * Returns the backups that may be deleted, and names the others that are beyond the count.
 * @param others a cluster's backups besides the new one, newest first
 */
export function withoutSpared(
  others: readonly Stored[],
  keep: number,
  displayPath: (name: string) => string,
  note: (line: string) => void,
): Stored[] {
  const spared = others.slice(keep - 1).filter(({ header }) => !header.isPrunable);
  const paths = spared.map(({ name }) => displayPath(name)).join(", ");
  if (paths) note(`These are from an earlier release, and stay until you delete them: ${paths}`);
  return others.filter(({ header }) => header.isPrunable);
}
