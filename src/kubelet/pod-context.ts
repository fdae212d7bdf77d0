// Builds the context that all pod workers share.

import { isIP } from "node:net";
import { join } from "node:path";
import { gatesOf } from "../api/features/gates.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as nodeV1 from "../api/gen/node/v1.ts";
import { toBytes } from "../api/quantity.ts";
import type { EventRecorder } from "../client/events.ts";
import type { Informer } from "../client/informer.ts";
import {
  persistentVolumeClaims,
  persistentVolumes,
  runtimeClasses,
  secrets,
} from "../client/resources.ts";
import { trustBundlesIn } from "../client/served-versions.ts";
import { canLimit, cgroupsError } from "../platform/linux/cgroup.ts";
import type { Logger } from "../platform/log.ts";
import type { Clock } from "../platform/time/clock.ts";
import { Backoff } from "../pod/backoff.ts";
import { isStaticPod } from "../pod/labels.ts";
import { crashLoopBackoff } from "../pod/restarts.ts";
import type { DeviceDrivers } from "./claims/drivers.ts";
import { ClaimManager } from "./claims/manager.ts";
import type { ObjectCache } from "./config/objects.ts";
import { PodCertificates } from "./config/pod-certificates.ts";
import { TokenManager } from "./config/tokens.ts";
import { logDirectories } from "./container-log-links.ts";
import type { Cri } from "./cri/client.ts";
import type { Pleg } from "./cri/pleg.ts";
import { deviceHealth } from "./device-health.ts";
import { nodeCredentials } from "./images/credentials.ts";
import { dockerConfigFiles } from "./images/docker-config.ts";
import { ImageManager } from "./images/manager.ts";
import { PullQueue } from "./images/pull-queue.ts";
import { IMAGE_MANAGER_DIR, PullRecords } from "./images/pull-records.ts";
import type { CgroupDriver } from "./model/cgroup-names.ts";
import { StartCounts } from "./model/start-counts.ts";
import { StartFailures } from "./model/start-failures.ts";
import type { Machine } from "./node/machine.ts";
import type { NodeResources } from "./node/resources.ts";
import type { KubeletOptions } from "./options.ts";
import type { CsiDrivers } from "./plugins/csi-drivers.ts";
import { csiHost } from "./plugins/csi-host.ts";
import type { DeviceManager } from "./plugins/devices.ts";
import { podCgroups } from "./pod/cgroup.ts";
import { type PodContext, recorder } from "./pod/context.ts";
import { hostDns } from "./pod/host-dns.ts";
import { StatusManager } from "./pod/status-manager.ts";
import type { EnforcementSupport } from "./pod/unenforced.ts";
import { UserNamespaceManager } from "./pod/user-namespaces.ts";
import { runProbe } from "./probes/actions.ts";
import { ProbeManager } from "./probes/manager.ts";
import { ReadyDelay } from "./probes/ready-delay.ts";
import type { KubeletSettings } from "./settings.ts";
import type { TopologyManager } from "./topology/manager.ts";
import { VolumeManager } from "./volumes/manager.ts";
import { MemoryVolumes } from "./volumes/memory-volumes.ts";
import { VolumeStats } from "./volumes/stats.ts";

export interface PodContextDependencies {
  machine: Machine;
  log: Logger;
  clock: Clock;
  csiDrivers: CsiDrivers;
  deviceDrivers: DeviceDrivers;
  devices: DeviceManager;
  /** Called when a probe result changes. */
  onProbeResultChanged(uid: string): void;
  fetchNode(): Promise<coreV1.Node>;
  /** Called when the volumes in use change. */
  volumesChanged(added?: string): Promise<void>;
  cri: Cri;
  runtimeName: string;
  runtimeVersion: string;
  pleg: Pleg;
  objects: ObjectCache;
  events: EventRecorder;
  hostIPs: string[];
  serviceInformer: Informer<coreV1.Service>;
  resources: NodeResources;
  cgroupDriver: CgroupDriver;
  selinux: EnforcementSupport["selinux"];
  topology: TopologyManager | undefined;
}

export function podContext(
  o: KubeletOptions & KubeletSettings,
  deps: PodContextDependencies,
): PodContext {
  const { cri, runtimeName, runtimeVersion, pleg, objects, events, hostIPs } = deps;
  const { serviceInformer, topology, machine, log, clock } = deps;
  const { allocatable, memoryLimit, pidLimit, cpuForPods } = deps.resources;
  const tokens = new TokenManager(o.transport, () => clock.now());
  const statuses = new StatusManager(o.transport, log, clock, o.adaptStatus);
  const resources = {
    cpu: allocatable.cpu!,
    memory: allocatable.memory!,
    "ephemeral-storage": allocatable["ephemeral-storage"]!,
  };
  const gates = gatesOf(o);
  const probes = new ProbeManager({
    clock,
    run(probe, target) {
      const run = () => runProbe(probe, { cri, clock, gates, ...target });
      return o.pauses?.around(run) ?? run();
    },
    onResultChanged: deps.onProbeResultChanged,
    readyDelay: new ReadyDelay({
      delay: o.unprobedReadyDelay,
      whenWorking: o.whenWorking,
      refresh: (uid) => pleg.refresh(uid),
      onChecked: deps.onProbeResultChanged,
      clock,
    }),
    nativeHistograms: gates.enabled("NativeHistograms"),
    warn: (pod, container, reason, message) =>
      recorder(context, pod, container)("Warning", reason, message),
  });
  const relay = o.resolvConf === undefined ? o.hostDnsRelay : undefined;
  const clusterDns = o.clusterDNS.filter((ip) => {
    if (!isIP(ip)) log.warn("Ignoring an invalid clusterDNS IP", { ip });
    return isIP(ip);
  });
  const readHostDns = hostDns(o.resolvConf, relay !== undefined, log);
  const { memory, hugePages, info } = machine;
  const layout = { cgroupRoot: o.cgroupRoot, cgroupDriver: deps.cgroupDriver };
  const certificates = new PodCertificates({
    clock,
    transport: o.transport,
    objects,
    nodeName: o.nodeName,
    warn: (pod, reason, message) => recorder(context, pod)("Warning", reason, message),
  });
  const claims = new ClaimManager({
    rootDir: o.rootDir,
    transport: o.transport,
    drivers: deps.deviceDrivers,
    optionalNodeOperationsEnabled: gates.enabled("DRAOptionalNodeOperations"),
    log,
  });
  const maxRestartDelay = gates.enabled("KubeletCrashLoopBackOffMax")
    ? o.maxContainerRestartPeriod
    : crashLoopBackoff.max;
  const volumeStats = new VolumeStats(o.volumeStatsAggPeriod, clock);
  const context: PodContext = {
    clock,
    cri,
    pleg,
    objects,
    probes,
    statuses,
    events,
    hostIPs,
    runtimeName,
    runtimeVersion,
    startCounts: new StartCounts(),
    startFailures: new StartFailures(),
    transport: o.transport,
    podWarnings: o.podWarnings,
    holdBack: o.holdBack,
    pauses: o.pauses,
    onSandboxNetworkReady: o.onSandboxNetworkReady ?? (async () => {}),
    log,
    images: new ImageManager(
      cri,
      new PullRecords(join(o.rootDir, IMAGE_MANAGER_DIR), o),
      nodeCredentials(o.dockerConfigFiles ?? dockerConfigFiles(o.rootDir), o.credentialProviders),
      o.aroundPull,
      clock,
      new PullQueue(o, clock),
    ),
    volumes: new VolumeManager({
      rootDir: o.rootDir,
      paths: o.paths,
      localVolumesDir: o.localVolumesDir,
      objects: objects.forVolumes,
      stats: volumeStats,
      tokens,
      trustBundles: gates.enabled("ClusterTrustBundleProjection")
        ? (pod) => objects.trustBundles(pod, trustBundlesIn(gates))
        : undefined,
      // PodCertificateRequest is served only as v1.
      certificates:
        gates.has("PodCertificatesV1") && gates.enabled("PodCertificateRequest")
          ? certificates
          : undefined,
      seLinuxMountEnabled: deps.selinux === "used" && gates.enabled("SELinuxMount"),
      csi: csiHost({
        clock,
        transport: o.transport,
        drivers: deps.csiDrivers,
        tokens,
        rootDir: o.rootDir,
        nodeName: o.nodeName,
        onVolumesInUseChanged: deps.volumesChanged,
        events,
      }),
      node: deps.fetchNode,
      warn: (pod, reason, message) => recorder(context, pod)("Warning", reason, message),
      allocatable: () => resources,
      addresses: (uid) => ({ podIPs: pleg.get(uid).sandboxes[0]?.ips ?? [], hostIPs }),
      claim: (namespace, name) =>
        o.transport.get<coreV1.PersistentVolumeClaim>({
          ...persistentVolumeClaims,
          namespace,
          name,
        }),
      persistentVolume: (name) =>
        o.transport.get<coreV1.PersistentVolume>({ ...persistentVolumes, name }),
    }),
    volumeStats,
    memoryVolumes: gates.enabled("InPlacePodVerticalScalingMemoryBackedVolumes")
      ? new MemoryVolumes(o.rootDir, resources.memory)
      : undefined,
    devices: deps.devices,
    topology,
    claims,
    deviceHealth: (pod, container) =>
      deviceHealth(pod, container, {
        gates,
        claims,
        devices: deps.devices,
        drivers: deps.deviceDrivers,
      }),
    cgroups: podCgroups(
      layout,
      {
        pids: o.podPidsLimit,
        cpuPeriod: Math.round(o.cpuCFSQuotaPeriod * 1000),
        cpu: cpuForPods,
        allPids: pidLimit,
        qosMemory:
          o.qosReserved.memory && gates.enabled("QOSReserved")
            ? {
                total: deps.resources.memoryForPods,
                reserved: Number.parseInt(o.qosReserved.memory, 10) / 100,
              }
            : undefined,
        hasCpuQuota: o.cpuCFSQuota,
        memoryThrottlingFactor: gates.enabled("MemoryQoS") ? o.memoryThrottlingFactor : undefined,
        allowsUnenforced: o.allowUnenforcedLimits,
        memory: memoryLimit,
        hugePages,
        hasExclusiveCpus: (pod) => topology?.hasExclusiveCpus(pod) ?? false,
      },
      log,
    ),
    syncFrequency: o.syncFrequency,
    removalsInFlight: new Set(),
    backoff: new Backoff(
      Math.min(crashLoopBackoff.initial, maxRestartDelay),
      maxRestartDelay,
      crashLoopBackoff.resetAfter,
    ),
    node: {
      rootDir: o.rootDir,
      podLogsDir: logDirectories(o).podLogsDir,
      paths: o.paths,
      ...layout,
      hasController: canLimit,
      cgroupsError: cgroupsError(),
      selinux: deps.selinux,
      hostname: machine.hostname,
      clusterDomain: o.clusterDomain,
      memory,
      hugePages,
      swap: o.memorySwapBehavior === "LimitedSwap" ? (info.swap?.capacity ?? 0) : 0,
      singleProcessOOMKill: o.singleProcessOOMKill,
      hasCgroupFile: (name) => context.cgroups.hasMemoryFile(name),
      seccompDefault: o.seccompDefault,
      defaultSysctls: gates.enabled("DefaultPodSysctls") ? o.defaultPodSysctls : undefined,
      gates,
      cpuPeriod: Math.round(o.cpuCFSQuotaPeriod * 1000),
      cpuCFSQuota: o.cpuCFSQuota,
      runtimeCgroups: o.runtimeCgroups,
      deadContainerTtl: o.minimumContainerTtlDuration,
      deadContainers: Math.max(1, o.maximumDeadContainersPerContainer),
      memoryThrottling:
        gates.enabled("MemoryQoS") && o.memoryThrottlingFactor !== undefined
          ? { factor: o.memoryThrottlingFactor, allocatable: toBytes(resources.memory) }
          : undefined,
      userNamespaces: new UserNamespaceManager(o.rootDir, o.idsPerPod),
      volumeGroups: (pod) => context.volumes.groupsOf(pod),
    },
    version: o.kubernetesVersion,
    dns: () => ({
      clusterDns,
      clusterDomain: o.clusterDomain,
      host: readHostDns(),
      hostIPs: context.hostIPs,
      relay,
    }),
    allocatable: () => resources,
    services: async (pod) => {
      // A static pod must not wait for the API server, which may depend on that pod.
      if (!isStaticPod(pod)) await serviceInformer.synced;
      return serviceInformer.lister.list();
    },
    runtimeClass: (name) => o.transport.get<nodeV1.RuntimeClass>({ ...runtimeClasses, name }),
    secret: (pod, name) =>
      o.transport.get<coreV1.Secret>({ ...secrets, namespace: pod.metadata.namespace!, name }),
  };
  return context;
}
