// Gathers the host state for a container's OCI spec: user, mount sources, devices and security
// profiles.

import { existsSync, mkdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { cgroups } from "../../platform/linux/cgroup.ts";
import { checkMountResponsive } from "../../platform/linux/remote-mounts.ts";
import type { Logger } from "../../platform/log.ts";
import { readTextFile } from "../../platform/text-file.ts";
import {
  type ContainerConfig,
  type LinuxContainerResources,
  NamespaceMode,
  SupplementalGroupsPolicy,
} from "../../rpc/gen/cri/runtime_pb.ts";
import { resolveInside } from "../images/layer.ts";
import type { ImageConfig } from "../images/oci.ts";
import type { AppArmor } from "../oci/apparmor.ts";
import { cdiDirs, type HostPathOf, injectDevices } from "../oci/cdi.ts";
import { containerDevices } from "../oci/devices.ts";
import { oomScoreFloor } from "../oci/oom.ts";
import { containerSpec } from "../oci/spec.ts";
import type { OciSeccomp, OciSpec } from "../oci/types.ts";
import { type ResolvedUser, resolveUser } from "../oci/user.ts";
import { hostnamePath, hostsPath, podHostname, resolvConfPath } from "../sandbox/files.ts";
import type { SandboxRecord } from "../sandbox/record.ts";
import { hostIdRangeOf } from "../sandbox/users.ts";
import { mapMounts } from "./mapped-mounts.ts";
import { checkPropagation } from "./propagation.ts";
import { imageVolumes } from "./volumes.ts";

/** The size limit of /etc/passwd and /etc/group in bytes, enough for 50,000 users. */
const MAX_USER_FILE = 4 << 20;

/** Resolves the user from the container's files. @throws Error for an unknown name. */
export function containerUser(
  config: ContainerConfig,
  imageUser: string | undefined,
  rootfs: string,
): ResolvedUser {
  const security = config.linux?.securityContext;
  const file = (path: string) => {
    const real = resolveInside(rootfs, path);
    if (!existsSync(real)) return "";
    const stats = statSync(real);
    if (stats.size > MAX_USER_FILE)
      throw new Error(`${path} of the image is larger than ${MAX_USER_FILE >> 20} MiB`);
    return stats.isFile() ? readFileSync(real, "utf8") : "";
  };
  return resolveUser(
    {
      uid: security?.runAsUser === undefined ? undefined : Number(security.runAsUser.value),
      gid: security?.runAsGroup === undefined ? undefined : Number(security.runAsGroup.value),
      username: security?.runAsUsername,
      imageUser,
      supplementalGroups: (security?.supplementalGroups ?? []).map(Number),
      mergeGroups: security?.supplementalGroupsPolicy !== SupplementalGroupsPolicy.Strict,
    },
    file("/etc/passwd"),
    file("/etc/group"),
  );
}

export interface PrepareSpecInput {
  id: string;
  config: ContainerConfig;
  image: ImageConfig;
  user: ResolvedUser;
  rootfs: string;
  cgroupPath: string;
  sandbox: SandboxRecord;
  sandboxDir: string;
  apparmor: AppArmor;
  hostPathOf?: HostPathOf;
}

/**
 * Builds the OCI configuration, and creates mounts' missing host directories. `pidOf` returns a
 * running container's PID.
 */
export async function prepareSpec(
  parts: PrepareSpecInput,
  pidOf: (container: string) => number | undefined,
  log: Logger,
): Promise<OciSpec> {
  const { id, config, sandbox, sandboxDir, image, user, rootfs, cgroupPath } = parts;
  const security = config.linux?.securityContext;
  for (const mount of config.mounts) {
    await checkMountResponsive(mount.hostPath);
    // Other runtimes also create a missing hostPath that has no type.
    if (!existsSync(mount.hostPath)) mkdirSync(mount.hostPath, { recursive: true, mode: 0o755 });
    mount.hostPath = realpathSync(mount.hostPath);
  }
  checkPropagation(config.mounts);
  const mounts = mapMounts(dirname(rootfs), config.mounts, sandbox.namespaces.user);
  const volumes = await imageVolumes(
    Object.keys(image.config?.Volumes ?? {}),
    config.mounts,
    rootfs,
    join(dirname(rootfs), "volumes"),
  );
  const target =
    security?.namespaceOptions?.pid === NamespaceMode.TARGET
      ? security.namespaceOptions.targetId
      : undefined;
  const profile = security?.seccomp?.localhostRef ?? "";
  const spec = containerSpec({
    id,
    config: { ...config, mounts: [...mounts, ...volumes] },
    image,
    user,
    rootfs,
    cgroupPath,
    cgroupVersion: cgroups().version,
    cgroupOptions: cgroups().options,
    sandbox: {
      hostname: podHostname(sandbox.config),
      namespaces: sandbox.namespaces,
      users: hostIdRangeOf(sandbox.config.linux?.securityContext?.namespaceOptions),
      pausePid: sandbox.holder?.pid,
      shm: sandbox.shm,
      resolvConf: resolvConfPath(sandboxDir),
      hostsFile: hostsPath(sandboxDir),
      hostnameFile: hostnamePath(sandboxDir),
      privileged: sandbox.config.linux?.securityContext?.privileged ?? false,
    },
    pidTarget: target === undefined ? undefined : pidOf(target),
    oomScoreFloor: oomScoreFloor(log),
    devices: containerDevices(config),
    seccompProfile: profile === "" ? undefined : (JSON.parse(readTextFile(profile)) as OciSeccomp),
    apparmorProfile: await parts.apparmor.profile(
      security?.apparmor,
      security?.privileged ?? false,
    ),
    annotations: {
      "io.kubernetes.cri.container-type": "container",
      "io.kubernetes.cri.container-name": config.metadata?.name ?? "",
      "io.kubernetes.cri.image-name":
        config.image?.userSpecifiedImage || (config.image?.image ?? ""),
      "io.kubernetes.cri.sandbox-id": sandbox.id,
      "io.kubernetes.cri.sandbox-name": sandbox.config.metadata?.name ?? "",
      "io.kubernetes.cri.sandbox-namespace": sandbox.config.metadata?.namespace ?? "",
      "io.kubernetes.cri.sandbox-uid": sandbox.config.metadata?.uid ?? "",
    },
  });
  await injectDevices(
    spec,
    config.CDIDevices.map((d) => d.name),
    cdiDirs,
    parts.hostPathOf,
  );
  return spec;
}

/** Overrides `before` with the fields that are set in `next`. */
export function mergeResources(
  before: LinuxContainerResources | undefined,
  next: LinuxContainerResources,
): LinuxContainerResources {
  if (before === undefined) return next;
  const merged = { ...before } as Record<string, unknown>;
  for (const [key, value] of Object.entries(next)) {
    const unset = value === 0n || value === "" || (Array.isArray(value) && value.length === 0);
    if (!unset && key !== "$typeName" && key !== "$unknown") merged[key] = value;
  }
  return merged as unknown as LinuxContainerResources;
}
