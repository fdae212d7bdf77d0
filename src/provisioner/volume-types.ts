// The two kinds of directory that the provisioner can hand out.
import type * as core from "../api/gen/core/v1.ts";
import { LOCAL_PROVISIONER, localPathOf } from "../api/rules/local-volumes.ts";
import { NAME_MAX } from "../platform/name-max.ts";

export interface VolumeType {
  /** The `provisioner` of its StorageClasses. */
  readonly provisioner: string;
  /**
   * Whether the volumes' parent directory is kubun's, which then closes it to other users, and sets
   * disk quotas.
   */
  readonly ownsRoot: boolean;
  /** Whether every node has the same files in that directory. */
  readonly isShared?: boolean;
  /** Whether a StorageClass with this parameter cannot be served. Other parameters are ignored. */
  rejectsParameter(name: string): boolean;
  directoryName(volume: string, claim: { namespace?: string; name?: string } | undefined): string;
  source(path: string): core.PersistentVolumeSpec;
  pathOf(volume: core.PersistentVolume, root: string): string | undefined;
}

export const localVolumes: VolumeType = {
  provisioner: LOCAL_PROVISIONER,
  ownsRoot: true,
  rejectsParameter: () => true,
  directoryName: (volume) => volume,
  source: (path) => ({ local: { path } }),
  pathOf: localPathOf,
};

/** Users of kind mount a directory of their machine here, to keep their volumes. */
export const LOCAL_PATH_ROOT = "/var/local-path-provisioner";

/**
 * Those of kind's local-path-provisioner. `fsGroup` does not apply to a hostPath, and PostgreSQL's
 * charts rely on that.
 */
export const localPathVolumes: VolumeType = {
  provisioner: "rancher.io/local-path",
  ownsRoot: false,
  // The original reads only these, which move the directory.
  rejectsParameter: (name) => name === "nodePath" || name === "pathPattern",
  directoryName: (volume, claim) =>
    `${volume}_${claim?.namespace}_${claim?.name}`.slice(0, NAME_MAX),
  source: (path) => ({ hostPath: { path, type: "DirectoryOrCreate" } }),
  pathOf: ({ spec }) => spec.hostPath?.path,
};

/** Those in its `sharedFileSystemPath`. */
export const sharedPathVolumes: VolumeType = { ...localPathVolumes, isShared: true };
