// The emptyDir volumes of a pod that are a tmpfs, whose sizeLimit a resize may change.
import type * as core from "../gen/core/v1.ts";
import { toBytes } from "../quantity.ts";

export type MemoryVolume = core.Volume & { emptyDir: core.EmptyDirVolumeSource };

export const memoryVolumesOf = ({ volumes = [] }: core.PodSpec): MemoryVolume[] =>
  volumes.filter((v): v is MemoryVolume => v.emptyDir?.medium === "Memory");

/** Returns an emptyDir's sizeLimit in bytes, or 0 if it has no limit. */
export const sizeLimitBytes = ({ sizeLimit }: core.EmptyDirVolumeSource): number =>
  toBytes(sizeLimit ?? "0");

/** Whether the sizeLimit of any memory-backed emptyDir volume differs between `old` and `spec`. */
export function resizesMemoryVolume(old: core.PodSpec, spec: core.PodSpec): boolean {
  const before = memoryVolumesOf(old);
  return memoryVolumesOf(spec).some(({ name, emptyDir }) =>
    before.some((v) => v.name === name && sizeLimitBytes(v.emptyDir) !== sizeLimitBytes(emptyDir)),
  );
}
