// Converts the security contexts of pods and containers to the CRI's.

import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { MessageInitShape } from "@bufbuild/protobuf";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { allContainers } from "../../api/rules/pods.ts";
import { ConfigError } from "../../pod/config-error.ts";
import { type ImageUser, verifyNonRoot } from "../../pod/non-root.ts";
import { verifyProcMount } from "../../pod/proc-mount.ts";
import {
  type LinuxContainerSecurityContextSchema,
  type LinuxSandboxSecurityContextSchema,
  NamespaceMode,
  SecurityProfile_ProfileType,
  SupplementalGroupsPolicy,
} from "../../rpc/gen/cri/runtime_pb.ts";
import type { UserNamespace } from "./user-namespaces.ts";

const CPUS = "/sys/devices/system/cpu";

/** Not with `globSync`, whose code costs the node 1 MiB and 8 ms at its start. */
function thermalThrottlePaths(): string[] {
  const cpus = existsSync(CPUS) ? readdirSync(CPUS).filter((name) => /^cpu\d+$/.test(name)) : [];
  return cpus.map((cpu) => join(CPUS, cpu, "thermal_throttle")).filter((path) => existsSync(path));
}

const maskedPaths = [
  "/proc/asound",
  "/proc/acpi",
  "/proc/interrupts",
  "/proc/kcore",
  "/proc/keys",
  "/proc/latency_stats",
  "/proc/timer_list",
  "/proc/timer_stats",
  "/proc/sched_debug",
  "/proc/scsi",
  "/sys/firmware",
  "/sys/devices/virtual/powercap",
  // Counters of thermal interrupts are a side channel between containers.
  ...thermalThrottlePaths(),
];
const readonlyPaths = ["/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"];

const int = (n: number) => ({ value: BigInt(n) });

function seccomp(profile: coreV1.SeccompProfile, root: string) {
  switch (profile.type) {
    case "RuntimeDefault":
      return { profileType: SecurityProfile_ProfileType.RuntimeDefault };
    case "Localhost":
      return {
        profileType: SecurityProfile_ProfileType.Localhost,
        localhostRef: join(root, profile.localhostProfile ?? ""),
      };
    case "Unconfined":
      return { profileType: SecurityProfile_ProfileType.Unconfined };
    default:
      throw new ConfigError(`unsupported seccomp profile type ${JSON.stringify(profile.type)}`);
  }
}

/** Sets both of the CRI's AppArmor fields, because older runtimes read only the profile name. */
function apparmor(profile: coreV1.AppArmorProfile | undefined) {
  const { RuntimeDefault, Unconfined, Localhost } = SecurityProfile_ProfileType;
  switch (profile?.type) {
    case "RuntimeDefault":
      return { apparmor: { profileType: RuntimeDefault }, apparmorProfile: "runtime/default" };
    case "Unconfined":
      return { apparmor: { profileType: Unconfined }, apparmorProfile: "unconfined" };
    case "Localhost": {
      const { localhostProfile: name = "" } = profile;
      return {
        apparmor: { profileType: Localhost, localhostRef: name },
        apparmorProfile: `localhost/${name}`,
      };
    }
    default:
      return undefined;
  }
}

function namespaces(spec: coreV1.PodSpec, users: UserNamespace | undefined) {
  return {
    usernsOptions: users ?? { mode: NamespaceMode.NODE },
    network: spec.hostNetwork ? NamespaceMode.NODE : NamespaceMode.POD,
    ipc: spec.hostIPC ? NamespaceMode.NODE : NamespaceMode.POD,
    pid: spec.hostPID
      ? NamespaceMode.NODE
      : spec.shareProcessNamespace
        ? NamespaceMode.POD
        : NamespaceMode.CONTAINER,
  };
}

function groups(spec: coreV1.PodSpec, volumeGroups: readonly number[] = []): bigint[] {
  const context = spec.securityContext;
  const list = [
    ...(context?.fsGroup === undefined ? [] : [context.fsGroup]),
    ...(context?.supplementalGroups ?? []),
  ];
  return [...list, ...volumeGroups].map(BigInt);
}

const groupsPolicy = (spec: coreV1.PodSpec) =>
  spec.securityContext?.supplementalGroupsPolicy === "Strict"
    ? SupplementalGroupsPolicy.Strict
    : SupplementalGroupsPolicy.Merge;

export function sandboxSecurity(
  spec: coreV1.PodSpec,
  users?: UserNamespace,
  volumeGroups?: readonly number[],
): MessageInitShape<typeof LinuxSandboxSecurityContextSchema> {
  const context = spec.securityContext;
  return {
    namespaceOptions: namespaces(spec, users),
    privileged: allContainers(spec).some((c) => c.securityContext?.privileged === true),
    // This ignores the pod's profile, which is written for its containers and need not allow what
    // the pause program does.
    seccomp: { profileType: SecurityProfile_ProfileType.RuntimeDefault },
    supplementalGroups: groups(spec, volumeGroups),
    supplementalGroupsPolicy: groupsPolicy(spec),
    ...(context?.runAsUser === undefined ? {} : { runAsUser: int(context.runAsUser) }),
    ...(context?.runAsGroup === undefined ? {} : { runAsGroup: int(context.runAsGroup) }),
    ...(context?.seLinuxOptions ? { selinuxOptions: context.seLinuxOptions } : {}),
  };
}

export function containerSecurity(
  pod: coreV1.Pod,
  container: coreV1.Container,
  image: ImageUser,
  seccompRoot: string,
  {
    targetId,
    users,
    seccompDefault,
    volumeGroups,
  }: {
    targetId?: string;
    users?: UserNamespace;
    seccompDefault?: boolean;
    volumeGroups?: readonly number[];
  } = {},
): MessageInitShape<typeof LinuxContainerSecurityContextSchema> {
  const containerContext = container.securityContext;
  const podContext = pod.spec.securityContext;
  const runAsUser = containerContext?.runAsUser ?? podContext?.runAsUser;
  const runAsGroup = containerContext?.runAsGroup ?? podContext?.runAsGroup;
  verifyNonRoot(pod, container, runAsUser, image);
  verifyProcMount(pod, container);
  // Privileged containers need no special case: runtimes ignore maskedPaths for them.
  const unmasked = containerContext?.procMount === "Unmasked";
  const profile = apparmor(containerContext?.appArmorProfile ?? podContext?.appArmorProfile);
  const podNamespaces = namespaces(pod.spec, users);
  const selinux = containerContext?.seLinuxOptions ?? podContext?.seLinuxOptions;
  const user =
    runAsUser !== undefined
      ? { runAsUser: int(runAsUser) }
      : image.uid !== undefined
        ? { runAsUser: int(image.uid) }
        : image.username
          ? { runAsUsername: image.username }
          : {};
  return {
    ...user,
    ...(runAsGroup === undefined ? {} : { runAsGroup: int(runAsGroup) }),
    namespaceOptions: {
      ...podNamespaces,
      // With a shared PID namespace, the target container has no separate namespace to join.
      ...(targetId && podNamespaces.pid === NamespaceMode.CONTAINER
        ? { pid: NamespaceMode.TARGET, targetId }
        : {}),
    },
    supplementalGroups: groups(pod.spec, volumeGroups),
    supplementalGroupsPolicy: groupsPolicy(pod.spec),
    privileged: containerContext?.privileged ?? false,
    readonlyRootfs: containerContext?.readOnlyRootFilesystem ?? false,
    noNewPrivs: containerContext?.allowPrivilegeEscalation === false,
    ...(containerContext?.capabilities
      ? {
          capabilities: {
            addCapabilities: containerContext.capabilities.add,
            dropCapabilities: containerContext.capabilities.drop,
          },
        }
      : {}),
    seccomp: seccomp(
      containerContext?.seccompProfile ??
        podContext?.seccompProfile ?? { type: seccompDefault ? "RuntimeDefault" : "Unconfined" },
      seccompRoot,
    ),
    maskedPaths: unmasked ? [] : maskedPaths,
    readonlyPaths: unmasked ? [] : readonlyPaths,
    ...profile,
    ...(selinux ? { selinuxOptions: selinux } : {}),
  };
}
