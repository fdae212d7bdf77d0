// Volumes of kubun's default StorageClass. The provisioner and the kubelet have to agree on where one is.
import type * as core from "../gen/core/v1.ts";
import { volumeAnnotations } from "./volumes.ts";

export const LOCAL_PROVISIONER = "kubun.dev/local";

/**
 * The directory of a local PersistentVolume on its node. The path in a volume can't be changed, and is out of date once
 * the cluster's data directory has been moved or restored elsewhere: it may even be another cluster's.
 *
 * @param root the directory that has this node's volumes now, if it is a node of `kubun up`
 */
export function localPathOf({ metadata, spec }: core.PersistentVolume, root: string | undefined): string | undefined {
  const path = spec.local?.path;
  const [, name] = /\/node\d*\/volumes\/(pvc-[\w-]+)$/.exec(path ?? "") ?? [];
  const isProvisioned = name === metadata.name && metadata.annotations?.[volumeAnnotations.provisionedBy] === LOCAL_PROVISIONER;
  return isProvisioned && root !== undefined && /\/node\d*\/volumes$/.test(root) ? `${root}/${name}` : path;
}
