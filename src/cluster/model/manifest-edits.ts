// What a user has changed in the manifests of a kind cluster, with copies of the files that they
// name. The control plane keeps this in the data directory, because backups and clones cannot see
// a node's root directory: it is mounted only inside the running cluster.
import { hash } from "node:crypto";
import { basename, join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import { readJson } from "../../platform/files.ts";

export const MANIFEST_EDITS_DIR = "manifest-edits";

/** Differences, and not the manifest, because a copy has other addresses and CIDRs. */
export interface ManifestEdits {
  version: 1;
  /** "name=value" arguments, which replace the generated ones of the same flags. */
  args: string[];
  removedFlags: string[];
  /** These replace the generated ones of the same names or mount paths. */
  volumes: core.Volume[];
  volumeMounts: core.VolumeMount[];
  hostAliases?: core.HostAlias[] | undefined;
  workingDir?: string | undefined;
  /** The node's paths of the files that have a copy. */
  files: string[];
  /** The one of them that is the API server's EncryptionConfiguration. */
  encryptionConfig?: string | undefined;
  /** Set to --etcd-servers if the API server does not use the cluster's own etcd. */
  otherEtcd?: string | undefined;
}

export const editsDirOf = (dataDir: string, component: string): string =>
  join(dataDir, MANIFEST_EDITS_DIR, component);

export const editsFileOf = (dataDir: string, component: string): string =>
  join(editsDirOf(dataDir, component), "edits.json");

export const nodeFileCopyOf = (dataDir: string, component: string, nodePath: string): string =>
  join(
    editsDirOf(dataDir, component),
    `${hash("sha256", nodePath).slice(0, 16)}-${basename(nodePath)}`,
  );

/** Undefined if the manifest is as it was generated. */
export function readManifestEdits(dataDir: string, component: string): ManifestEdits | undefined {
  const file = editsFileOf(dataDir, component);
  const edits = readJson<ManifestEdits>(file);
  if (edits && edits.version !== 1)
    throw new Error(`${file} was written by a newer version of kubun`);
  return edits;
}

/** Whether the objects are in an etcd that kubun cannot read. */
export const hasOtherEtcd = (dataDir: string): boolean =>
  readManifestEdits(dataDir, "kube-apiserver")?.otherEtcd !== undefined;
