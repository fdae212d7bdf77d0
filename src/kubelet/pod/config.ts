// Converts a pod to the CRI's PodSandboxConfig, and a container to its ContainerConfig.

import type { FeatureGates } from "../../api/features/gates.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { longRunningContainers } from "../../api/rules/pods.ts";
import { type Amounts, podRequests } from "../../api/rules/resources.ts";
import { NAME_MAX } from "../../platform/name-max.ts";
import { expand, TextBudget } from "../../pod/expand.ts";
import { kernelHostname } from "../../pod/hostname.ts";
import {
  containerAnnotations,
  containerLabels,
  sandboxAnnotations,
  sandboxLabels,
} from "../../pod/labels.ts";
import type { ImageUser } from "../../pod/non-root.ts";
import {
  containerResources,
  cpuQuota,
  cpuShares,
  DEFAULT_CPU_PERIOD,
  reportedLimits,
} from "../../pod/resources.ts";
import { podSysctls } from "../../pod/sysctls.ts";
import { unescapedBytes } from "../../pod/utf8.ts";
import { Protocol, Signal } from "../../rpc/gen/cri/runtime_pb.ts";
import { type CgroupLayout, podCgroup } from "../model/cgroup-names.ts";
import { memoryControls, type NodeMemory } from "../model/memory.ts";
import type { NodePaths } from "../model/node-paths.ts";
import type { ContainerConfig, MountConfig, SandboxConfig } from "../model/runtime-config.ts";
import type { DeviceRunOptions } from "../plugins/devices.ts";
import type { DnsConfig } from "./dns.ts";
import { containerSecurity, sandboxSecurity } from "./security.ts";
import type { EnforcementSupport } from "./unenforced.ts";
import type { UserNamespace, UserNamespaceManager } from "./user-namespaces.ts";

export interface NodeConfig extends NodeMemory, CgroupLayout, EnforcementSupport {
  rootDir: string;
  podLogsDir: string;
  paths?: NodePaths | undefined;
  /** The node's own host name. */
  hostname: string;
  clusterDomain: string;
  /** Containers without a seccomp profile get RuntimeDefault. */
  seccompDefault: boolean;
  defaultSysctls?: Readonly<Record<string, string>> | undefined;
  /** The CFS quota period, in microseconds. */
  cpuPeriod?: number;
  /** False if CPU limits are not enforced. */
  cpuCFSQuota?: boolean;
  /** The cgroup of the runtime's own processes, if it is known. */
  runtimeCgroups?: string;
  /** How many previous runs of each container are kept. */
  deadContainers?: number;
  /** Further runs are kept until this many milliseconds after their creation. */
  deadContainerTtl?: number;
  gates: FeatureGates;
  userNamespaces: Pick<UserNamespaceManager, "getOrCreateMappings">;
  /** Supplemental groups that the pod's PersistentVolumes ask for. */
  volumeGroups?(pod: coreV1.Pod): readonly number[];
}

const protocols: Record<string, Protocol> = {
  TCP: Protocol.TCP,
  UDP: Protocol.UDP,
  SCTP: Protocol.SCTP,
};

export function podLogDirectory(podLogsDir: string, { metadata }: coreV1.Pod): string {
  const suffix = `_${metadata.uid}`;
  const name = `${metadata.namespace}_${metadata.name}`.slice(0, NAME_MAX - suffix.length);
  return `${podLogsDir}/${name}${suffix}`;
}

export const containerLogPath = (name: string, restartCount: number) =>
  `${name}/${restartCount}.log`;

export const seccompRoot = (rootDir: string) => `${rootDir}/seccomp`;

const NO_QUOTA = { cpuPeriod: 0n, cpuQuota: 0n } as const;

function sandboxResources(requests: Amounts, limits: Amounts, node: NodeConfig) {
  const period = node.cpuPeriod ?? DEFAULT_CPU_PERIOD;
  const cpuLimit = limits.get("cpu") ?? 0;
  return {
    cpuShares: BigInt(cpuShares(requests.get("cpu") ?? cpuLimit)),
    cpuQuota: BigInt(cpuQuota(cpuLimit, period)),
    cpuPeriod: BigInt(period),
    ...(node.cpuCFSQuota === false && NO_QUOTA),
    memoryLimitInBytes: BigInt(limits.get("memory") ?? 0),
  };
}

export function sandboxConfig(
  pod: coreV1.Pod,
  attempt: number,
  dns: DnsConfig,
  node: NodeConfig,
): SandboxConfig {
  const ports = longRunningContainers(pod.spec).flatMap((c) => c.ports ?? []);
  // The sandbox's resources exclude the pod overhead, because a VM-based runtime adds the overhead
  // itself when it sizes the VM.
  const { overhead: overheadSpec, ...spec } = pod.spec;
  const overhead = overheadSpec && podRequests({ containers: [], overhead: overheadSpec });
  return {
    metadata: {
      name: pod.metadata.name ?? "",
      namespace: pod.metadata.namespace ?? "",
      uid: pod.metadata.uid ?? "",
      attempt,
    },
    hostname:
      pod.spec.hostNetwork && !pod.spec.hostnameOverride
        ? ""
        : kernelHostname(pod, node.clusterDomain, node.hostname),
    logDirectory: podLogDirectory(node.podLogsDir, pod),
    dnsConfig: dns,
    portMappings: ports.map((p) => ({
      protocol: protocols[p.protocol ?? "TCP"] ?? Protocol.TCP,
      containerPort: p.containerPort,
      hostPort: p.hostPort ?? 0,
      hostIp: p.hostIP ?? "",
    })),
    labels: sandboxLabels(pod),
    annotations: sandboxAnnotations(pod, node.rootDir),
    linux: {
      cgroupParent: podCgroup(node, pod),
      securityContext: sandboxSecurity(
        pod.spec,
        node.userNamespaces.getOrCreateMappings(pod),
        node.volumeGroups?.(pod),
      ),
      sysctls: podSysctls(pod.spec, node.defaultSysctls),
      resources: sandboxResources(podRequests(spec), reportedLimits(spec, node.gates), node),
      overhead: overhead ? sandboxResources(overhead, overhead, node) : {},
    },
  };
}

/** Computes a container's Linux resources, for its creation or a resize. */
export function linuxResources(
  pod: coreV1.Pod,
  container: coreV1.Container,
  node: NodeMemory & Pick<NodeConfig, "hasController" | "cpuPeriod" | "cpuCFSQuota">,
) {
  const resources = {
    ...containerResources(pod, container, node.memory, node.cpuPeriod),
    ...(node.cpuCFSQuota === false && NO_QUOTA),
    // The OCI runtime rejects a limit whose cgroup controller is missing.
    ...(node.hasController("cpu") ? {} : { ...NO_QUOTA, cpuShares: 0n }),
    ...(node.hasController("memory") ? {} : { memoryLimitInBytes: 0n }),
  };
  return { ...resources, ...memoryControls(pod, container, resources.memoryLimitInBytes, node) };
}

export interface RunContainerOptions {
  /** The image as the runtime knows it. */
  imageRef: string;
  restartCount: number;
  env: Map<string, string>;
  mounts: MountConfig[];
  imageUser: ImageUser;
  /** The container's raw block volumes. */
  blockDevices?: { containerPath: string; hostPath: string; permissions: string }[];
  /** Allocations from device plugins. */
  devices?: DeviceRunOptions;
  /** CDI device names from ResourceClaims. */
  claimCdiDevices?: readonly string[];
  /** The container whose process namespace a debug container joins. */
  targetId?: string;
}

/** Two device plugins of one vendor can ask for the same driver files. */
const firstForEachPath = <T extends { containerPath?: string }>(all: readonly T[]): T[] =>
  Array.from(Map.groupBy(all, ({ containerPath }) => containerPath).values(), ([first]) => first!);

/** Makes the mounts ID-mapped if the pod has a user namespace. */
const withIdMappings = (users: UserNamespace | undefined, mounts: MountConfig[]): MountConfig[] =>
  users
    ? mounts.map((mount) =>
        mount.image
          ? mount
          : ({ ...mount, uidMappings: users.uids, gidMappings: users.gids } as MountConfig),
      )
    : mounts;

export function containerConfig(
  pod: coreV1.Pod,
  container: coreV1.Container,
  parts: RunContainerOptions,
  node: NodeConfig,
): ContainerConfig {
  const deviceResponses = parts.devices?.responses ?? [];
  const env = new Map([
    ...deviceResponses.flatMap((g) => Object.entries(g.envs ?? {})),
    ...parts.env,
  ]);
  const lookup = (name: string) => env.get(name);
  const budget = new TextBudget();
  for (const [name, value] of parts.env) budget.spend(name.length + value.length);
  const stopSignalName = node.gates.enabled("ContainerStopSignals")
    ? container.lifecycle?.stopSignal
    : undefined;
  const signal = stopSignalName?.replace("+", "PLUS").replace(/MAX-/, "MAXMINUS");
  const users = node.userNamespaces.getOrCreateMappings(pod);
  const { targetId } = parts;
  const toPerNodePath = (path: string) => node.paths?.toPerNodePath(path) ?? path;
  return {
    metadata: { name: container.name, attempt: parts.restartCount },
    image: { image: parts.imageRef, userSpecifiedImage: container.image ?? "" },
    command: (container.command ?? []).map((s) => expand(s, lookup, budget)),
    args: (container.args ?? []).map((s) => expand(s, lookup, budget)),
    workingDir: container.workingDir ?? "",
    envs: Array.from(env, ([key, value]) => ({ key, value: unescapedBytes(value) })),
    mounts: [
      ...withIdMappings(users, parts.mounts),
      ...firstForEachPath(deviceResponses.flatMap((g) => g.mounts ?? [])).map((m) => ({
        containerPath: m.containerPath,
        hostPath: toPerNodePath(m.hostPath ?? ""),
        readonly: m.readOnly,
      })),
    ],
    devices: [
      ...(parts.blockDevices ?? []),
      ...firstForEachPath(deviceResponses.flatMap((g) => g.devices ?? [])).map(
        ({ containerPath, hostPath, permissions }) => ({
          containerPath,
          hostPath: toPerNodePath(hostPath ?? ""),
          permissions,
        }),
      ),
    ],
    CDIDevices: [
      ...new Set(deviceResponses.flatMap((g) => g.cdiDevices ?? []).map(({ name }) => name)),
      ...(parts.claimCdiDevices ?? []),
    ].map((name) => ({ name })),
    labels: containerLabels(pod, container),
    annotations: {
      ...Object.assign({}, ...deviceResponses.map((g) => g.annotations)),
      ...containerAnnotations(pod, container, parts.restartCount, parts.devices?.ids),
    },
    logPath: containerLogPath(container.name, parts.restartCount),
    stdin: container.stdin ?? false,
    stdinOnce: container.stdinOnce ?? false,
    tty: container.tty ?? false,
    ...(signal
      ? { stopSignal: Signal[signal as keyof typeof Signal] ?? Signal.RUNTIME_DEFAULT }
      : {}),
    linux: {
      resources: linuxResources(pod, container, node),
      securityContext: containerSecurity(
        pod,
        container,
        parts.imageUser,
        seccompRoot(node.rootDir),
        {
          ...(targetId ? { targetId } : {}),
          ...(users ? { users } : {}),
          seccompDefault: node.seccompDefault,
          volumeGroups: node.volumeGroups?.(pod),
        },
      ),
    },
  };
}
