// The PodResources API, which lists each container's devices, CPUs and memory (upstream's
// pkg/kubelet/apis/podresources).
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import type { FeatureGates } from "../api/features/gates.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { longRunningContainers } from "../api/rules/pods.ts";
import type { Logger } from "../platform/log.ts";
import { PodResourcesLister } from "../rpc/gen/kubelet/podresources_pb.ts";
import { PodResourcesLister as OlderLister } from "../rpc/gen/kubelet/podresources_v1alpha1_pb.ts";
import { Code, RpcError } from "../rpc/model/types.ts";
import type { RpcListener } from "../rpc/server.ts";
import type { ClaimManager } from "./claims/manager.ts";
import type { DeviceInstance, DeviceManager } from "./plugins/devices.ts";
import { totalOnNodes } from "./topology/amounts.ts";
import type { TopologyManager } from "./topology/manager.ts";

export interface PodResourcesOptions {
  rootDir: string;
  activePods(): readonly coreV1.Pod[];
  devices: Pick<DeviceManager, "healthyDevices" | "allocatedTo">;
  claims: Pick<ClaimManager, "preparedFor">;
  topology: Pick<TopologyManager, "containerAssignment" | "assignable"> | undefined;
  gates: FeatureGates;
  log: Logger;
}

const topologyOf = (nodes: readonly number[]) => ({
  nodes: nodes.map((id) => ({ ID: BigInt(id) })),
});

/** As upstream, a device has an entry for each of its NUMA nodes. */
function device({ resource, id, nodes }: DeviceInstance) {
  const topologies = nodes.length > 0 ? nodes.map((node) => topologyOf([node])) : [undefined];
  return topologies.map((topology) => ({ resourceName: resource, deviceIds: [id], topology }));
}

/** Per-NUMA amounts include devices as well as memory. */
const isMemory = (resource: string) => resource === "memory" || resource.startsWith("hugepages-");

function containerResources(o: PodResourcesOptions, pod: coreV1.Pod, container: coreV1.Container) {
  const uid = pod.metadata.uid!;
  const {
    cpus = [],
    memoryNodes = [],
    holds: reservedAmounts = {},
  } = o.topology?.containerAssignment(uid, container.name) ?? {};
  const claims = o.gates.enabled("KubeletPodResourcesDynamicResources")
    ? o.claims.preparedFor(pod, container)
    : [];
  return {
    name: container.name,
    devices: o.devices.allocatedTo(uid, container.name).flatMap(device),
    cpuIds: cpus.map(BigInt),
    memory: Object.keys(reservedAmounts)
      .filter(isMemory)
      .map((memoryType) => ({
        memoryType,
        size: BigInt(totalOnNodes(reservedAmounts, memoryType, memoryNodes)),
        topology: topologyOf(memoryNodes),
      })),
    dynamicResources: claims.map(({ ClaimName, Namespace, DriverState }) => ({
      claimName: ClaimName,
      claimNamespace: Namespace,
      claimResources: Object.entries(DriverState).flatMap(([driverName, { Devices: devices }]) =>
        (devices ?? []).map(({ PoolName, DeviceName, ShareID, CDIDeviceIDs }) => ({
          driverName,
          poolName: PoolName,
          deviceName: DeviceName,
          shareId: ShareID ?? undefined,
          cdiDevices: (CDIDeviceIDs ?? []).map((name) => ({ name })),
        })),
      ),
    })),
  };
}

function listPodResources(o: PodResourcesOptions, pods: readonly coreV1.Pod[]) {
  return pods.map((pod) => ({
    name: pod.metadata.name,
    namespace: pod.metadata.namespace,
    containers: longRunningContainers(pod.spec).map((container) =>
      containerResources(o, pod, container),
    ),
  }));
}

function allocatable({ devices, topology }: PodResourcesOptions) {
  const { cpus = [], reserved = [], amounts = {} } = topology?.assignable ?? {};
  return {
    devices: devices.healthyDevices().flatMap(device),
    // The static policy always reserves CPUs. Without that policy, no CPU is exclusively
    // allocatable.
    cpuIds:
      reserved.length === 0
        ? []
        : cpus.filter(({ id }) => !reserved.includes(id)).map(({ id }) => BigInt(id)),
    memory: Object.entries(amounts).flatMap(([memoryType, byNode]) =>
      Object.entries(byNode)
        .filter(([, bytes]) => bytes > 0)
        .map(([node, bytes]) => ({
          memoryType,
          size: BigInt(bytes),
          topology: topologyOf([Number(node)]),
        })),
    ),
  };
}

/** Returns undefined if the file system does not support sockets. */
export async function servePodResources(o: PodResourcesOptions): Promise<RpcListener | undefined> {
  const { createRpcServer, service } = await import("../rpc/server.ts");
  const lister = service(PodResourcesLister, {
    list: () => ({ podResources: listPodResources(o, o.activePods()) }),
    getAllocatableResources: () => allocatable(o),
    get({ podName, podNamespace }) {
      if (!o.gates.enabled("KubeletPodResourcesGet"))
        throw new RpcError(Code.Unknown, "PodResources API Get method disabled");
      const pod = o
        .activePods()
        .find(({ metadata }) => metadata.name === podName && metadata.namespace === podNamespace);
      if (!pod)
        throw new RpcError(Code.Unknown, `pod ${podName} in namespace ${podNamespace} not found`);
      return { podResources: listPodResources(o, [pod])[0] };
    },
  });
  const older = service(OlderLister, {
    list: () => ({ podResources: listPodResources(o, o.activePods()) }),
  });
  const directory = join(o.rootDir, "pod-resources");
  try {
    await mkdir(directory, { recursive: true, mode: 0o750 });
    return await createRpcServer({ services: [lister, older] }).listen({
      unix: join(directory, "kubelet.sock"),
    });
  } catch (error) {
    o.log.warn("Failed to start the PodResources API", { path: directory, err: error });
    return undefined;
  }
}
