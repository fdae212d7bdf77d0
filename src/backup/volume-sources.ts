// Lists the directories of a machine that hold pods' data, and measures what is read of them.
import { type BigIntStats, existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { RESTORED_VOLUMES_DIR } from "../cluster/model/layout.ts";
import { type NodeHome, nodeName, volumesDirOf } from "../cluster/model/node-layout.ts";
import { tryReadDir } from "../cluster/model/state-dir.ts";
import { isWithin } from "../platform/is-within.ts";
import { AgeMeter } from "./ages.ts";
import { type HostPaths, selectNodeFiles } from "./host-paths.ts";
import { TreeReader } from "./read-tree.ts";
import { entryOf, type FileEntry, type FilePart, latin1, type SavedVolume } from "./state.ts";

/** A tree that is copied as one. */
export interface VolumeSource {
  hostPath: string;
  /** The path of its entry. */
  path: string;
  /** The entries that are taken back if it cannot be read. */
  tops: string[];
  /** The volumes in it, each with the path of its entry. */
  volumes: { name: string; path: string; isWaiting?: boolean }[];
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
    const volume = { name: nameOf(name), path, isWaiting: basename(dir) === RESTORED_VOLUMES_DIR };
    return { hostPath: join(dir, name), path, tops: [path], volumes: [volume] };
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
  const volumes = Array.from(places, ([inNode, place]) => ({
    name: hostPathName(nodeName(cluster, index), inNode),
    path: `${path}/${place}`,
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

/** Measures the volumes of a source in one walk of its tree. */
export class VolumeMeter {
  readonly #volumes;

  constructor(volumes: VolumeSource["volumes"]) {
    this.#volumes = volumes.map((volume) => ({
      ...volume,
      path: latin1(Buffer.from(volume.path)),
      size: 0,
      meter: new AgeMeter(),
    }));
  }

  readonly add = (entry: FileEntry, { birthtimeMs }: BigIntStats): void => {
    const path = latin1(entry.path);
    for (const volume of this.#volumes.filter((each) => isWithin(path, each.path)))
      if (entry.kind !== "directory") {
        const bytes = FILE_BYTES + ("size" in entry ? entry.size : 0);
        volume.size += bytes;
        if (!volume.isWaiting) volume.meter.add(Number(birthtimeMs), bytes);
      } else if (path !== volume.path && !path.endsWith("/lost+found")) volume.size++;
  };

  get records(): SavedVolume[] {
    return this.#volumes.map(({ name, size, meter }) => ({
      type: "volume",
      name,
      size,
      ages: meter.ages,
    }));
  }
}

/** Passes a source's entries on, between those of its parents and the records of its volumes. */
export function* framed(
  source: VolumeSource,
  parts: Iterable<FilePart>,
  meter: VolumeMeter,
): Generator<FilePart | SavedVolume> {
  yield* parentsOf(source);
  yield* parts;
  if (existsSync(source.hostPath)) yield* meter.records;
  // Its PVC was deleted meanwhile, so the parts may be any remainder.
  else for (const path of source.tops) yield { type: "discard", path };
}
