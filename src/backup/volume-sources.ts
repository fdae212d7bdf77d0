// Lists the directories of a machine that hold pods' data, and measures what is read of them.
import { existsSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { RESTORED_VOLUMES_DIR } from "../cluster/model/layout.ts";
import {
  type NodeHome,
  nodeName,
  volumeNameOf,
  volumesDirOf,
} from "../cluster/model/node-layout.ts";
import { tryReadDir } from "../cluster/model/state-dir.ts";
import { isWithin } from "../platform/is-within.ts";
import { type HostPaths, selectNodeFiles } from "./host-paths.ts";
import { TreeReader } from "./read-tree.ts";
import { entryOf, type FilePart, latin1, type SavedVolume } from "./state.ts";

/** A tree that is copied as one. */
export interface VolumeSource {
  hostPath: string;
  /** The path of its entry. */
  path: string;
  /** The entries that are taken back if it cannot be read. */
  tops: string[];
  /** The volumes in it, each with the path of its entry. */
  volumes: { name: string; path: string; mark: string | undefined }[];
  /** Set for an isolated node's files, of which only some are copied. Both take entries' paths. */
  selection?: { includes(path: string): boolean; isData(path: string): boolean };
}

/**
 * A directory's time of birth needs no write, and no workload can change it. An inode's number
 * would be reused, and changes with each mount of an overlay.
 */
function markOf(path: string): string | undefined {
  const stats = statSync(path, { bigint: true, throwIfNoEntry: false });
  if (!stats?.isDirectory()) return undefined;
  return stats.birthtimeNs > 0n ? String(stats.birthtimeNs) : `inode ${stats.ino}`;
}

/** The directories in `dir` that are volumes. Hidden ones are those that a restore is writing. */
export const volumeDirsIn = (dir: string): string[] =>
  tryReadDir(dir)
    .filter((name) => !name.startsWith(".") && name !== "lost+found" && existsSync(join(dir, name)))
    .sort();

function sourcesIn(dir: string, parent: string, hasMarks: boolean): VolumeSource[] {
  return volumeDirsIn(dir).map((name) => {
    const hostPath = join(dir, name);
    const path = `${parent}/${name}`;
    const mark = hasMarks ? markOf(hostPath) : undefined;
    return { hostPath, path, tops: [path], volumes: [{ name: volumeNameOf(name), path, mark }] };
  });
}

/** @param parent the path of their parent's entry */
export const provisionedSources = (
  home: NodeHome,
  parent = `${basename(home.dir)}/volumes`,
): VolumeSource[] => sourcesIn(volumesDirOf(home), parent, true);

/** The volumes that wait in a restored cluster for their nodes, where each gets another directory. */
export const waitingSources = (dataDir: string): VolumeSource[] =>
  sourcesIn(join(dataDir, RESTORED_VOLUMES_DIR), RESTORED_VOLUMES_DIR, false);

export const hostPathName = (node: string, path: string): string => `${node}:${path}`;

/** @param hostPath has the node's root directory and overlays */
export function hostPathSources(
  hostPath: string,
  cluster: ClusterFile,
  index: number,
  hostPaths: HostPaths,
): VolumeSource[] {
  const path = basename(hostPath);
  const { places, includes, isData } = selectNodeFiles(hostPath, cluster, index, hostPaths);
  const volumes = Array.from(places, ([inNode, place]) => ({
    name: hostPathName(nodeName(cluster, index), inNode),
    path: `${path}/${place}`,
    mark: markOf(join(hostPath, place)),
  }));
  const selection = {
    includes: (each: string) => each === path || includes(each.slice(path.length + 1)),
    isData: (each: string) => isData(each.slice(path.length + 1)),
  };
  const tops = [`${path}/root`, `${path}/overlays`];
  return volumes.length > 0 ? [{ hostPath, path, tops, volumes, selection }] : [];
}

/** The entries of the directories above a source. */
export function parentsOf({ hostPath, path }: Pick<VolumeSource, "hostPath" | "path">): FilePart[] {
  const parent = { hostPath: dirname(hostPath), path: dirname(path) };
  if (parent.path === ".") return [];
  const [entry] = new TreeReader().read(Buffer.from(parent.hostPath), Buffer.from(parent.path));
  return [...parentsOf(parent), entry ?? entryOf(parent.path, { kind: "directory" })];
}

/** What a file counts besides its content, so that an empty one is data too. */
const FILE_BYTES = 4096;

/** Passes a source's entries on, between those of its parents and the records of its volumes. */
export function* measured(
  source: VolumeSource,
  parts: Iterable<FilePart>,
): Generator<FilePart | SavedVolume> {
  const volumes = source.volumes.map((volume) => ({
    ...volume,
    path: latin1(Buffer.from(volume.path)),
    size: 0,
  }));
  yield* parentsOf(source);
  for (const part of parts) {
    yield part;
    if (part.type !== "entry") continue;
    const path = latin1(part.path);
    for (const volume of volumes.filter((each) => isWithin(path, each.path)))
      if (part.kind !== "directory") volume.size += FILE_BYTES + ("size" in part ? part.size : 0);
      else if (path !== volume.path && !path.endsWith("/lost+found")) volume.size++;
  }
  // Its PVC was deleted meanwhile, so the parts may be any remainder.
  if (!existsSync(source.hostPath)) for (const path of source.tops) yield { type: "discard", path };
  else for (const { name, size, mark } of volumes) yield { type: "volume", name, size, mark };
}
