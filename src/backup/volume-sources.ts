// Lists the directories of a machine that hold pods' data.
import { existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { RESTORED_VOLUMES_DIR } from "../cluster/model/layout.ts";
import { type NodeHome, nodeName, volumesDirOf } from "../cluster/model/node-layout.ts";
import { tryReadDir } from "../cluster/model/state-dir.ts";
import { type HostPaths, selectNodeFiles } from "./host-paths.ts";
import { TreeReader } from "./read-tree.ts";
import { entryOf, type FilePart, type SavedVolume } from "./state.ts";

/** A tree that is copied as one. */
export interface VolumeSource {
  hostPath: string;
  /** The path of its entry. */
  path: string;
  /** The entries that are taken back if it cannot be read. */
  tops: string[];
  /** The names of the volumes in it. */
  volumes: string[];
  /** Set for an isolated node's files, of which only some are copied. Both take entries' paths. */
  selection?: { includes(path: string): boolean; isData(path: string): boolean };
}

/** The directories in `dir` that are volumes. Hidden ones are those that a restore is writing. */
export const volumeDirsIn = (dir: string): string[] =>
  tryReadDir(dir)
    .filter((name) => !name.startsWith(".") && name !== "lost+found" && existsSync(join(dir, name)))
    .sort();

/** Gives the name of the volume that has a directory of this name. */
export type VolumeNamer = (directory: string) => string;

function sourcesIn(dir: string, parent: string, nameOf: VolumeNamer): VolumeSource[] {
  return volumeDirsIn(dir).map((name) => {
    const path = `${parent}/${name}`;
    return { hostPath: join(dir, name), path, tops: [path], volumes: [nameOf(name)] };
  });
}

/** @param parent the path of their parent's entry */
export const provisionedSources = (
  home: NodeHome,
  nameOf: VolumeNamer = (directory) => directory,
  parent = `${basename(home.dir)}/volumes`,
): VolumeSource[] => sourcesIn(volumesDirOf(home), parent, nameOf);

/** The volumes that wait in a restored cluster for their nodes. */
export const waitingSources = (dataDir: string, nameOf: VolumeNamer): VolumeSource[] =>
  sourcesIn(join(dataDir, RESTORED_VOLUMES_DIR), RESTORED_VOLUMES_DIR, nameOf);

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
  const volumes = [...places.keys()].map((inNode) =>
    hostPathName(nodeName(cluster, index), inNode),
  );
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

/** Passes a source's entries on, between those of its parents and the records of its volumes. */
export function* framed(
  source: VolumeSource,
  parts: Iterable<FilePart>,
): Generator<FilePart | SavedVolume> {
  yield* parentsOf(source);
  yield* parts;
  if (existsSync(source.hostPath))
    for (const name of source.volumes) yield { type: "volume", name };
  // Its PVC was deleted meanwhile, so the parts may be any remainder.
  else for (const path of source.tops) yield { type: "discard", path };
}
