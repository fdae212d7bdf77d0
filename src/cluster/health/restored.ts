// The volumes whose data is gone, and the images that a restored or cloned cluster still lacks.

import { existsSync } from "node:fs";
import { join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import { localPathOf, mustHaveData, SIMULATED_VOLUMES_DIR } from "../../api/rules/local-volumes.ts";
import { volumeMatchesNode } from "../../api/rules/volumes.ts";
import { isWithin } from "../../platform/is-within.ts";
import { LOCAL_PATH_ROOT } from "../../provisioner/volume-types.ts";
import { machinePath } from "../machine/namespaces/machine-paths.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { BACKUP_IMAGES_FILE } from "../model/layout.ts";
import { type NodeHome, nodeHomes, nodeName, volumesDirOf } from "../model/node-layout.ts";
import { mountsOfNode } from "../model/node-mounts.ts";
import { type Problem, problem } from "../model/problems.ts";
import { tryReadJson } from "../model/state-dir.ts";

const pullFailures = ["ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull"];

/** The images that the pod's node neither has nor can pull, as its spec names them. */
export function unavailableImagesOf({ spec, status }: core.Pod): string[] {
  const statuses = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  const isWaiting = ({ name }: core.Container): boolean =>
    statuses.some((s) => s.name === name && pullFailures.includes(s.state?.waiting?.reason ?? ""));
  const containers = [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])];
  return containers.filter(isWaiting).flatMap(({ image }) => image ?? []);
}

export function missingImageProblems(dir: DataDir, pods: readonly core.Pod[]): Problem[] {
  const ranBefore = new Set(tryReadJson<string[]>(dir.file(BACKUP_IMAGES_FILE)) ?? []);
  const missing = new Set(pods.flatMap(unavailableImagesOf)).intersection(ranBefore);
  return missing.size > 0 ? [problem("ImagesMissing", [...missing].sort().join(", "))] : [];
}

/** Where this process finds a volume's data. Undefined for a volume that has no such path. */
function dataPathOf(
  volume: core.PersistentVolume,
  cluster: ClusterFile,
  home: NodeHome,
): string | undefined {
  const volumesDir = volumesDirOf(home);
  const path = mustHaveData(volume) ? volume.spec.hostPath?.path : localPathOf(volume, volumesDir);
  if (path?.startsWith(SIMULATED_VOLUMES_DIR)) return undefined;
  if (path === undefined || !cluster.isolateNodes || path.startsWith(`${volumesDir}/`)) return path;
  const mount = mountsOfNode(cluster, home.index).find(({ nodePath }) => isWithin(path, nodePath));
  if (mount) return machinePath(join(mount.hostPath, path.slice(mount.nodePath.length)));
  return path.startsWith(`${LOCAL_PATH_ROOT}/`)
    ? join(volumesDir, path.slice(LOCAL_PATH_ROOT.length))
    : join(home.runtimeDir, "root", path);
}

/** The bound volumes of these nodes whose directories do not exist. */
export function missingVolumes(
  homes: readonly NodeHome[],
  cluster: ClusterFile,
  nodes: readonly core.Node[],
  volumes: readonly core.PersistentVolume[],
): { volume: core.PersistentVolume; path: string }[] {
  const ownNodes = homes.flatMap((home) => {
    const node = nodes.find(({ metadata }) => metadata.name === nodeName(cluster, home.index));
    return node ? { home, node } : [];
  });
  return volumes.flatMap((volume) => {
    const paths = ownNodes
      .filter(({ node }) => volumeMatchesNode(volume, node))
      .flatMap(({ home }) => dataPathOf(volume, cluster, home) ?? []);
    if (volume.status?.phase !== "Bound" || !paths[0] || paths.some(existsSync)) return [];
    return { volume, path: paths[0] };
  });
}

export function missingVolumeProblems(
  dir: DataDir,
  cluster: ClusterFile,
  nodes: readonly core.Node[],
  volumes: readonly core.PersistentVolume[],
): Problem[] {
  return missingVolumes(nodeHomes(dir, cluster), cluster, nodes, volumes).map(
    ({ volume, path }) => {
      const { namespace, name } = volume.spec.claimRef ?? {};
      return problem("VolumeMissing", path, `${namespace}/${name}`);
    },
  );
}
