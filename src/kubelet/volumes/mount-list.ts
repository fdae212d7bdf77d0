// Builds one container's mounts: its volume mounts with their subPaths, the hosts file, and the
// termination message file.

import { chmod, mkdir, open, realpath, stat, writeFile } from "node:fs/promises";
import { dirname, join, relative, resolve } from "node:path";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { bindMount, detachAllUnder } from "../../platform/linux/mount.ts";
import { checkMountResponsive } from "../../platform/linux/remote-mounts.ts";
import { mkdirInside, withPathInside } from "../../platform/linux/secure-join.ts";
import { logger } from "../../platform/log.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { ConfigError } from "../../pod/config-error.ts";
import { subPathOf } from "../../pod/sub-path.ts";
import { MountPropagation } from "../../rpc/gen/cri/runtime_pb.ts";
import type { NodePaths } from "../model/node-paths.ts";
import type { MountConfig } from "../model/runtime-config.ts";
import type { Volume } from "./manager.ts";
import { type MountPaths, makeMountPoints } from "./mount-points.ts";
import { mountsInside } from "./node-mounts.ts";

const log = logger("kubelet");

const propagation: Record<string, MountPropagation> = {
  HostToContainer: MountPropagation.PROPAGATION_HOST_TO_CONTAINER,
  Bidirectional: MountPropagation.PROPAGATION_BIDIRECTIONAL,
};

/** The files that runtimes mount into every container. */
const runtimeFiles = ["/etc/hostname", "/etc/resolv.conf"].map((containerPath) => ({
  containerPath,
  hostPath: "/dev/null",
}));

type ContainerMount = MountConfig & MountPaths;

export interface MountInput {
  pod: coreV1.Pod;
  container: coreV1.Container;
  env: ReadonlyMap<string, string>;
  /** By the volume's name, the images that the container mounts. */
  images?: ReadonlyMap<string, NonNullable<MountConfig["image"]>>;
  /** Returns one of the pod's volumes, which must be set up. */
  volume(name: string): Volume;
  podDir: string;
  hostsFile: string;
  paths?: NodePaths | undefined;
  /** Whether the pod's runtime handler supports recursive read-only mounts. */
  recursiveReadOnly(): Promise<boolean>;
}

/**
 * Runs `work`. On failure, logs the cause and throws a generic error, so that the pod's status
 * reveals nothing about host files.
 */
async function withRedactedError<T>(
  input: MountInput,
  volume: string,
  what: string,
  work: () => Promise<T>,
): Promise<T> {
  try {
    return await work();
  } catch (error) {
    const text = `failed to ${what} for volumeMount ${JSON.stringify(volume)} of container ${JSON.stringify(input.container.name)}`;
    log.error(text, error, { pod: `${input.pod.metadata.namespace}/${input.pod.metadata.name}` });
    throw new ConfigError(text);
  }
}

const exists = (path: string) =>
  stat(path).then(
    () => true,
    (error: NodeJS.ErrnoException) => error.code !== "ENOENT",
  );

const absolute = (path: string) => (path.startsWith("/") ? path : resolve("/", path));

/**
 * Returns the directory to which a subPath is confined, and the subPath relative to it. For
 * example, the subPath "pods" of /var/log resolves to the node's own log directory.
 */
function subPathRoot(
  { path, specPath }: Volume,
  subPath: string,
  paths: NodePaths | undefined,
): [root: string, subPath: string] {
  const mapping = specPath === path ? paths?.mappingOf(join(path, subPath)) : undefined;
  return mapping
    ? [mapping.perNodePath, relative(mapping.wellKnownPath, join(path, subPath))]
    : [path, subPath];
}

/**
 * Bind-mounts a volume's subPath, so that no symbolic link in it can lead outside the volume.
 * Returns the mount point.
 */
async function subPathMount(
  input: MountInput,
  volume: string,
  requested: string,
  index: number,
): Promise<string> {
  const [root, subPath] = subPathRoot(input.volume(volume), requested, input.paths);
  await withRedactedError(input, volume, "reach subPath", () =>
    checkMountResponsive(join(root, subPath)),
  );
  if (!(await exists(join(root, subPath))))
    await withRedactedError(input, volume, "create subPath directory", async () =>
      mkdirInside(root, subPath),
    );
  const target = join(
    input.podDir,
    "volume-subpaths",
    input.volume(volume).persistentVolume ?? volume,
    input.container.name,
    String(index),
  );
  await withRedactedError(input, volume, "prepare subPath", async () => {
    // Recreate the mount point, because the subPath may have changed between file and directory
    // since the container last started.
    detachAllUnder(target);
    await removeTree(target);
    await withPathInside(root, subPath, async (path) => {
      await mkdir(dirname(target), { recursive: true });
      if ((await stat(path)).isDirectory()) await mkdir(target);
      else await (await open(target, "wx")).close();
      // Submounts are included, unless the source contains the mount point: each recursive bind
      // would then duplicate all earlier ones.
      const containsTarget = target.startsWith(`${(await realpath(path)).replace(/\/$/, "")}/`);
      bindMount(path, target, { recursive: !containsTarget });
    });
  });
  return target;
}

/** Upstream's resolveRecursiveReadOnly (pkg/kubelet/kubelet_pods.go). */
async function isRecursiveReadOnly(input: MountInput, m: coreV1.VolumeMount): Promise<boolean> {
  if ((m.recursiveReadOnly ?? "Disabled") === "Disabled") return false;
  const configError = (why: string) =>
    new ConfigError(
      `failed to resolve recursive read-only mode: volume ${JSON.stringify(m.name)} requested recursive read-only mode, but it is ${why}`,
    );
  if (!m.readOnly) throw configError("not read-only");
  if ((m.mountPropagation ?? "None") !== "None")
    throw configError(`not compatible with propagation ${JSON.stringify(m.mountPropagation)}`);
  const isSupported = await input.recursiveReadOnly();
  if (!isSupported && m.recursiveReadOnly === "Enabled")
    throw configError("not supported by the runtime");
  return isSupported;
}

/** The mounts of a container. Throws ConfigError for what can't be mounted. */
export async function containerMounts(input: MountInput): Promise<ContainerMount[]> {
  const { pod, container } = input;
  const mounts: ContainerMount[] = [];
  /** The mounts of volumes that project API objects, which no container may change. */
  const projectedMounts: ContainerMount[] = [];
  /**
   * Maps each hostPath mount to its host path as written in the pod spec, including the subPath.
   */
  const hostPathMounts = new Map<ContainerMount, string>();
  for (const [index, m] of (container.volumeMounts ?? []).entries()) {
    if (!pod.spec.volumes?.some((v) => v.name === m.name))
      throw new ConfigError(
        `cannot find volume ${JSON.stringify(m.name)} to mount into container ${JSON.stringify(container.name)}`,
      );
    const subPath = subPathOf(m, input.env);
    const common = {
      containerPath: absolute(m.mountPath),
      propagation:
        propagation[m.mountPropagation ?? "None"] ?? MountPropagation.PROPAGATION_PRIVATE,
      recursiveReadOnly: await isRecursiveReadOnly(input, m),
    };
    const image = input.images?.get(m.name);
    if (image) {
      mounts.push({ ...common, hostPath: "", readonly: true, image, imageSubPath: subPath });
      continue;
    }
    const { path, specPath, isProjected, readOnly } = input.volume(m.name);
    const mount: ContainerMount = {
      ...common,
      hostPath: subPath ? await subPathMount(input, m.name, subPath, index) : path,
      readonly: readOnly || (m.readOnly ?? false),
    };
    mounts.push(mount);
    if (isProjected) projectedMounts.push(mount);
    if (specPath !== undefined) hostPathMounts.set(mount, join(specPath, subPath));
  }
  const { paths } = input;
  if (paths)
    mounts.push(
      ...[...hostPathMounts].flatMap(([mount, specPath]) =>
        mountsInside(mount, specPath, mounts, paths),
      ),
    );
  if (!mounts.some((m) => m.containerPath === "/etc/hosts"))
    mounts.push({ hostPath: input.hostsFile, containerPath: "/etc/hosts" });
  if (container.terminationMessagePath) {
    const path = join(
      input.podDir,
      "containers",
      container.name,
      Math.floor(Math.random() * 2 ** 32)
        .toString(16)
        .padStart(8, "0"),
    );
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, "");
    await chmod(path, 0o666);
    mounts.push({ hostPath: path, containerPath: resolve("/", container.terminationMessagePath) });
  }
  // An image's mount point is always a directory.
  const mountPaths = mounts.map((mount) => (mount.image ? { ...mount, hostPath: "/" } : mount));
  for (const mount of projectedMounts)
    await makeMountPoints(mount, [...mountPaths, ...runtimeFiles]);
  return mounts;
}
