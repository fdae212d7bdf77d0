// Creates mount points for mounts nested in a read-only volume, where the runtime cannot
// (upstream's pkg/volume/util/nested_volumes.go).
import { open, stat } from "node:fs/promises";
import { posix } from "node:path";
import { mkdirInside, withPathInside } from "../../platform/linux/secure-join.ts";

export interface MountPaths {
  hostPath: string;
  containerPath: string;
}

/** Returns the directly nested mounts, with paths relative to the outer mount. */
export function nestedMounts(
  outer: MountPaths,
  mounts: readonly MountPaths[],
): { path: string; mount: MountPaths }[] {
  const at = (m: MountPaths) => `${posix.normalize(m.containerPath).replace(/\/+$/, "")}/`;
  const inside = mounts.filter((m) => at(m) !== at(outer) && at(m).startsWith(at(outer)));
  return inside
    .filter(
      (m) => !inside.some((between) => at(between) !== at(m) && at(m).startsWith(at(between))),
    )
    .map((mount) => ({ path: at(mount).slice(at(outer).length, -1), mount }));
}

/**
 * Creates the missing mount points inside a volume: a directory if the nested mount's source is a
 * directory, otherwise an empty file.
 */
export async function makeMountPoints(
  outer: MountPaths,
  mounts: readonly MountPaths[],
): Promise<void> {
  for (const { path, mount } of nestedMounts(outer, mounts)) {
    if ((await stat(mount.hostPath)).isDirectory()) {
      mkdirInside(outer.hostPath, path);
      continue;
    }
    const directory = posix.dirname(path);
    mkdirInside(outer.hostPath, directory);
    await withPathInside(outer.hostPath, directory, async (at) => {
      const file = await open(`${at}/${posix.basename(path)}`, "wx").catch(
        (error: NodeJS.ErrnoException) => {
          if (error.code !== "EEXIST") throw error;
        },
      );
      await file?.close();
    });
  }
}
