// Finds the containers that can write to a node's volumes.

import { join } from "node:path";
import type { NodeHome } from "../cluster/model/node-layout.ts";
import { ignoreSystemError, tryReadDir } from "../cluster/model/state-dir.ts";
import { kubeletDir } from "../cluster/node/paths.ts";
import { embeddedPaths } from "../cluster/node/runtime.ts";
import { type FoundContainer, findContainers, mountsOf } from "../kubelet/pause/containers.ts";
import { isWithin } from "../platform/is-within.ts";
import { mountOf, mountTable } from "../platform/linux/mount-table.ts";
import { procFile } from "../platform/process-table.ts";
import { realPath } from "../platform/real-path.ts";
import { pollUntil } from "../platform/time/wait.ts";
import * as layout from "../runtime/model/layout.ts";
import type { VolumeSource } from "./volume-sources.ts";

export interface Writer extends FoundContainer {
  /** The paths of the sources that it has mounted for writing, also in part. */
  volumes: string[];
}

/** A container that runc has only created cannot be started while it is paused. */
const hasStarted = ({ pids }: FoundContainer): boolean =>
  pids.some((pid) => procFile(pid, "comm")?.startsWith("runc:[") === false);

export class WriterSearch {
  readonly #home: NodeHome;
  /** Each volume as the mounts of containers show it: by its device and its path on that. */
  readonly #sources: { name: string; deviceNumber: string; root: string; hasOverlays: boolean }[];

  constructor(home: NodeHome, sources: readonly VolumeSource[]) {
    this.#home = home;
    const mounts = mountTable();
    this.#sources = sources.map(({ hostPath, path: name, selection }) => {
      const path = realPath(selection ? join(home.runtimeDir, "root") : hostPath);
      const { deviceNumber, root, mountPoint } = mountOf(path, mounts)!;
      return {
        name,
        deviceNumber,
        root: join(root, path.slice(mountPoint.length)).replace(/(.)\/$/, "$1"),
        hasOverlays: selection !== undefined,
      };
    });
  }

  /** The node's containers, as they are now. */
  containers(): FoundContainer[] {
    const podUids = new Set(tryReadDir(join(kubeletDir(this.#home), "pods")));
    if (podUids.size === 0) return [];
    const includesUngrouped = tryReadDir(layout.groups(embeddedPaths(this.#home))).length > 0;
    return findContainers({ podUids, includesUngrouped });
  }

  writers(): Writer[] {
    return this.containers()
      .filter(hasStarted)
      .map((container) => ({ ...container, volumes: this.volumesOf(container, "rw") }))
      .filter(({ volumes }) => volumes.length > 0);
  }

  volumesOf({ pids }: FoundContainer, access: "rw" | "ro"): string[] {
    const ofProcess = pids.values().map((pid) => mountsOf(pid, access));
    const mounts = ofProcess.find(({ length }) => length > 0) ?? [];
    // An isolated node's system directories are overlays, which only its own namespace mounts.
    const hasOverlay = mounts.some((mount) => mount.type === "overlay" && mount.mountPoint !== "/");
    return this.#sources
      .filter(
        ({ deviceNumber, root, hasOverlays }) =>
          (hasOverlays && hasOverlay) ||
          mounts.some((mount) => mount.deviceNumber === deviceNumber && isWithin(mount.root, root)),
      )
      .map(({ name }) => name);
  }
}

/** Milliseconds for killed processes to exit. */
const EXIT_TIMEOUT = 60_000;

/** Kills the containers that have mounted a directory. The kubelet gives the next ones new mounts. */
export async function killUsers(home: NodeHome, hostPath: string): Promise<void> {
  const search = new WriterSearch(home, [{ hostPath, path: hostPath, tops: [], volumes: [] }]);
  const isUser = (container: FoundContainer): boolean =>
    (["rw", "ro"] as const).some((access) => search.volumesOf(container, access).length > 0);
  const areGone = (): boolean => {
    const left = search
      .containers()
      .filter(isUser)
      .flatMap(({ pids }) => pids);
    for (const pid of left)
      try {
        process.kill(pid, "SIGKILL");
      } catch (error) {
        ignoreSystemError(error);
      }
    return left.length === 0;
  };
  if (!(await pollUntil(areGone, { interval: 100, timeout: EXIT_TIMEOUT })))
    throw new Error(`containers still use ${hostPath}`);
}

/**
 * Extends a set of volumes by those that must be copied at the same instant, because one pod writes
 * to both. Returns them with their writers.
 */
export function withRelated<W extends Pick<Writer, "podUid" | "volumes">>(
  names: Iterable<string>,
  all: readonly W[],
): { volumes: Set<string>; writers: W[] } {
  const volumes = new Set(names);
  const pods = Map.groupBy(all, ({ podUid }) => podUid);
  const writers: W[] = [];
  // The loop also visits the volumes that it adds.
  for (const name of volumes)
    for (const [uid, containers] of pods) {
      const ofPod = containers.flatMap((container) => container.volumes);
      if (!ofPod.includes(name)) continue;
      pods.delete(uid);
      writers.push(...containers);
      for (const other of ofPod) volumes.add(other);
    }
  return { volumes, writers };
}
