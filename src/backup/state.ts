// A cluster's state as a stream of parts: `readState` produces it, `writeState` makes a cluster of
// it, and archive.ts turns it into a file and back.
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { isIncludedIn, NODE_DIR, RESTORED_VOLUMES_DIR } from "../cluster/model/layout.ts";
import type { ObjectBatch } from "../cluster/model/stored-object.ts";

/** The first part. */
export interface BackupHeader {
  type: "header";
  /** The version of kubun that read the state. */
  version: string;
  /** RFC 3339. */
  takenAt: string;
  cluster: ClusterFile;
  /** Without it, the backup is never deleted: see migrations/backup/spared.ts. */
  isPrunable?: true;
  /**
   * Whether the stream includes the contents of volumes. Each volume's top-level directory is
   * always included.
   */
  hasVolumes: boolean;
  /** Whether it includes the local images, and the contents of the cluster's registry. */
  hasImages?: boolean;
  /** The names of the local images, whether or not they are included. Absent if they are unknown. */
  localImages?: string[] | undefined;
  /**
   * By name, as expected before they are read. `lost` are those that belong in the data
   * directory, and are not there.
   */
  volumes?: { held: string[]; lost: string[] } | undefined;
  /** Those that are not being deleted. Absent before format 5. */
  namespaceUids?: [name: string, uid: string][];
  /** By ID and by normalized name. `absent` are those that only its objects name. */
  images?: { held: string[]; absent: string[] } | undefined;
}

export type EntryContent =
  | { kind: "directory" | "fifo" }
  /** With `precopy`, the file starts as that one, cut or extended to `size`. */
  | { kind: "file"; size: number; precopy?: number }
  /** A hard link's target is the path of an earlier entry. */
  | { kind: "symlink" | "hardlink"; target: Uint8Array }
  | { kind: "char" | "block"; major: number; minor: number };

/** A file or directory in the data directory. A directory comes before its contents. */
export type FileEntry = EntryContent & {
  type: "entry";
  /** Relative to the data directory. Bytes, because a name need not be UTF-8. */
  path: Uint8Array;
  mode: number;
  uid: number;
  gid: number;
  /** Nanoseconds since the epoch. */
  modified: bigint;
  xattrs: [name: string | Uint8Array, value: Uint8Array][];
};

/**
 * Begins a file without a name, which was read while it may have been changing. At most one later
 * entry takes it over, and its chunks correct it.
 */
export interface Precopy {
  type: "precopy";
  id: number;
  size: number;
  /** The path of its volume's entry. Absent before format 5. */
  volume?: string;
}

/** A chunk of the preceding file. In a new file, ranges without a chunk are holes. */
export interface FileChunk {
  type: "data";
  offset: number;
  bytes: Uint8Array;
}

/** Takes back the entries at a path and below it. */
export interface Discard {
  type: "discard";
  path: string;
}

export type FilePart = FileEntry | Precopy | FileChunk | Discard;

/** Follows the last part of a volume that was read completely. */
export interface SavedVolume {
  type: "volume";
  /** That of its PersistentVolume, or NODE:PATH for a hostPath of an isolated node. */
  name: string;
}

/** A volume that belongs in the backup, and could not be read. */
export interface MissingVolume {
  type: "missing";
  name: string;
  why: string;
}

/** Follows the images of another machine, which the header does not list. */
export interface SavedImages {
  type: "images";
  /** One name of each. */
  names: string[];
  /** All their IDs and names. */
  references: string[];
}

/** The images that may exist only on a node that could not be asked. */
export interface MissingImages {
  type: "missing images";
  names: string[];
  why: string;
}

/** What is known only once the data was read. The file's index repeats these parts. */
export type IndexPart = SavedVolume | MissingVolume | SavedImages | MissingImages;

export type BackupPart = BackupHeader | ObjectBatch | FilePart | IndexPart;

export const isIndexPart = (part: BackupPart): part is IndexPart =>
  part.type === "volume" ||
  part.type === "missing" ||
  part.type === "images" ||
  part.type === "missing images";

export const isFilePart = (part: BackupPart): part is FilePart =>
  part.type !== "header" && part.type !== "objects" && !isIndexPart(part);

/** An entry that no file on the disk stands behind. Only its owner has access. */
export const entryOf = (path: string, content: EntryContent): FileEntry => ({
  type: "entry",
  path: Buffer.from(path),
  ...content,
  mode: content.kind === "directory" ? 0o700 : 0o600,
  uid: 0,
  gid: 0,
  modified: 0n,
  xattrs: [],
});

/** A path as text with one character for each byte. */
export const latin1 = (bytes: Uint8Array): string =>
  (Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes)).toString("latin1");

const VOLUME = `(?:${NODE_DIR}/volumes|${RESTORED_VOLUMES_DIR})/([^/]+)`;
const inVolume = new RegExp(`^(?:${VOLUME}|${NODE_DIR}/(?:root|overlays))/`);
const volumeDirectory = new RegExp(`^${VOLUME}$`);

/**
 * Whether the path is inside a volume or an isolated node's files, where a pod may have written it.
 * Such files keep their owner, and their links are not followed.
 */
export const isInVolume = (path: string): boolean => inVolume.test(path);

/** The name of the directory of the PersistentVolume that is at this path or has it. */
export const volumeDirectoryAt = (path: string): string | undefined =>
  inVolume.exec(`${path}/`)?.[1];

/** The name of the volume's directory, if the part is the entry of one. */
export const volumeDirectoryOf = (part: BackupPart): string | undefined =>
  part.type === "entry" && part.kind === "directory"
    ? volumeDirectory.exec(Buffer.from(part.path).toString())?.[1]
    : undefined;

export const isIncludedInBackup = (path: string): boolean =>
  isInVolume(path) || isIncludedIn("backup", path);
