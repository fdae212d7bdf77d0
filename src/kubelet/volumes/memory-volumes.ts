// Resizes the memory-backed emptyDir volumes of running pods. Current sizes are read with statfs,
// so no checkpoint is needed across kubelet restarts.
import { statfsSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { memoryVolumesOf } from "../../api/rules/memory-volumes.ts";
import { emptyDir, memorySize, resizeTmpfs } from "./empty-dir.ts";
import { podDir } from "./manager.ts";
import { VolumeError } from "./plugin.ts";

/** Sizes are in bytes. */
export interface VolumeResize {
  name: string;
  from: number;
  to: number;
}

export class MemoryVolumes {
  readonly #rootDir: string;
  readonly #allocatable: string;

  /** @param allocatable the node's allocatable memory, as a quantity */
  constructor(rootDir: string, allocatable: string) {
    this.#rootDir = rootDir;
    this.#allocatable = allocatable;
  }

  /**
   * Returns the mounted volumes that need a resize to match their sizeLimit and the pod's memory
   * limit.
   */
  pendingResizes(pod: coreV1.Pod): VolumeResize[] {
    return memoryVolumesOf(pod.spec).flatMap(({ name, emptyDir: source }) => {
      const path = this.#path(pod, name);
      const own = statSync(path, { throwIfNoEntry: false });
      if (!own || own.dev === statSync(dirname(path)).dev) return [];
      const { blocks, bsize } = statfsSync(path);
      const to = memorySize(pod, source, this.#allocatable);
      // The kernel rounds up to whole pages.
      return Math.ceil(to / bsize) === blocks ? [] : [{ name, from: blocks * bsize, to }];
    });
  }

  /**
   * Throws a VolumeError if the kernel refuses, as it does if the volume holds more than the new
   * size.
   */
  resize(pod: coreV1.Pod, { name, to }: VolumeResize): void {
    try {
      resizeTmpfs(this.#path(pod, name), to);
    } catch (error) {
      throw new VolumeError(`failed to resize volume ${name}: ${(error as Error).message}`, {
        cause: error,
      });
    }
  }

  #path(pod: coreV1.Pod, name: string): string {
    return join(
      podDir(this.#rootDir, pod.metadata.uid!),
      "volumes",
      `kubernetes.io~${emptyDir.dirName}`,
      name,
    );
  }
}
