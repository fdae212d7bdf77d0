// Enforces ReadWriteOncePod for pods that bypass the scheduler. The holders are recorded in files,
// because a new pod may be synced before the running ones after a restart.
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { OperationError, type VolumeTarget } from "./plugin.ts";

/** In a pod's directory. Has an empty file for each ReadWriteOncePod PersistentVolume. */
export const EXCLUSIVE_VOLUMES_DIR = "exclusive-volumes";

const namesIn = (dir: string): string[] => (existsSync(dir) ? readdirSync(dir) : []);

export class ExclusiveVolumes {
  readonly #podsDir: string;

  constructor(podsDir: string) {
    this.#podsDir = podsDir;
  }

  /**
   * Throws if another pod holds the volume. Synchronous, so that only one of two pods gets it, and
   * no record is written after the pod's teardown has begun.
   */
  claim({ pod, volume, signal }: VolumeTarget): void {
    if (!volume?.spec.accessModes?.includes("ReadWriteOncePod") || signal?.aborted) return;
    const name = volume.metadata.name!;
    const recordOf = (uid: string): string => join(this.#podsDir, uid, EXCLUSIVE_VOLUMES_DIR, name);
    const own = recordOf(pod.metadata.uid!);
    if (existsSync(own)) return;
    if (namesIn(this.#podsDir).some((uid) => existsSync(recordOf(uid))))
      throw new OperationError(
        volume.spec.volumeMode === "Block" ? "MapVolume.SetUpDevice" : "MountVolume.SetUp",
        name,
        "volume uses the ReadWriteOncePod access mode and is already in use by another pod",
      );
    mkdirSync(join(own, ".."), { recursive: true, mode: 0o750 });
    writeFileSync(own, "");
  }
}
