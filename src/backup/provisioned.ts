// Recognizes the PersistentVolumes whose data is in a node's directory of volumes.
import { basename, dirname } from "node:path";
import type * as core from "../api/gen/core/v1.ts";
import { localPathOf } from "../api/rules/local-volumes.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { volumeNameOf } from "../cluster/model/node-layout.ts";
import { isWithin } from "../platform/is-within.ts";
import { LOCAL_PATH_ROOT } from "../provisioner/volume-types.ts";

/** No node has this directory, so that only a provisioned volume's path is moved there. */
const ANY_ROOT = "\0/node/volumes";

/** The name of such a volume's directory. Undefined for any other volume. */
export function provisionedDirectoryOf(
  volume: core.PersistentVolume,
  { isolateNodes, nodeMounts = [] }: Pick<ClusterFile, "isolateNodes" | "nodeMounts">,
): string | undefined {
  const { name } = volume.metadata;
  if (localPathOf(volume, ANY_ROOT) === `${ANY_ROOT}/${name}`) return name;
  const path = volume.spec.hostPath?.path ?? "";
  const isInDataDir =
    isolateNodes &&
    dirname(path) === LOCAL_PATH_ROOT &&
    !nodeMounts.some(({ nodePath }) => isWithin(path, nodePath));
  return isInDataDir && volumeNameOf(basename(path)) === name ? basename(path) : undefined;
}

/** The hostname label of a provisioned volume's node. */
export const hostnameOf = ({ spec }: core.PersistentVolume): string | undefined =>
  spec.nodeAffinity?.required?.nodeSelectorTerms[0]?.matchExpressions?.[0]?.values?.[0];

/** The same volume with the path that it has in another directory of volumes. */
export function withPathIn(
  volume: core.PersistentVolume,
  volumesDir: string,
): core.PersistentVolume {
  const { metadata, spec } = volume;
  if (!spec.local) return volume;
  const { "kubun.dev/path": _, ...annotations } = metadata.annotations ?? {};
  const local = { ...spec.local, path: localPathOf(volume, volumesDir)! };
  return { ...volume, metadata: { ...metadata, annotations }, spec: { ...spec, local } };
}
