// The host and the container runtime of a local cluster's node, as `up` makes them.

import { statSync } from "node:fs";
import { join } from "node:path";
import type { ApiTransport } from "../../client/transport.ts";
import { calicoNetwork } from "../../components/calico/pod-network.ts";
import type { KubeletOptions } from "../../kubelet/mod.ts";
import { bridge } from "../../network/bridge.ts";
import { PortClaims } from "../../network/guard/port-claims.ts";
import type { NetworkNode } from "../../network/pod-network.ts";
import { PodPools, watchRecordedPools } from "../../network/pod-pools.ts";
import { backgroundComponent } from "../../platform/component.ts";
import type { ComponentGroup } from "../../platform/component-group.ts";
import { logger } from "../../platform/log.ts";
import { mustRun } from "../../platform/process.ts";
import { selfCommand } from "../../platform/program.ts";
import { realPath } from "../../platform/real-path.ts";
import { retry } from "../../platform/time/wait.ts";
import { layerSharing } from "../images/layer-sharing.ts";
import { guardOf } from "../machine/guard.ts";
import { applicableSysctls, forwardingSysctlsV4 } from "../machine/sysctls.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { cniConfDirOf, nodeName, podCidrOf } from "../model/node-layout.ts";
import { Access, grantAccess } from "../model/owner.ts";
import { GuardReconciler } from "../node/guard-reconciler.ts";
import { firstHost, type Host, namespaceHost } from "../node/host.ts";
import { kubeletPaths } from "../node/paths.ts";
import { PodProber, type ProberOptions } from "../node/pod-probe/prober.ts";
import { makeRuntime } from "../node/runtime.ts";
import { connectAs, connectAsAdmin } from "./credentials.ts";
import type { LocalPart } from "./directory.ts";
import { nodeAddress } from "./hosts.ts";
import { machineReconciler } from "./machine.ts";
import { runningInstances } from "./processes.ts";

export const hostOf = ({ dir, cluster, index }: LocalPart): Host =>
  index === 0
    ? firstHost(dir, cluster, [cluster.hostCidr!])
    : namespaceHost(dir, cluster, index, nodeAddress(cluster, index));

export function networkNode(cluster: ClusterFile, host: Host, api: ApiTransport): NetworkNode {
  return {
    name: nodeName(cluster, host.index),
    clusterId: cluster.id,
    networkId: cluster.id,
    podCidr: podCidrOf(cluster.podCidr, host.index),
    clusterPodCidr: cluster.podCidr,
    ipamDir: join(host.dir, "cni/ipam"),
    wireguardKeyFile: join(host.dir, "wireguard.key"),
    runDir: host.runDir,
    address: host.address,
    hasJoined: false,
    mtu: host.mtu,
    transport: () => api,
  };
}

/** Lets the cluster's owner use `kubun image` without sudo. */
function shareRuntime({ dir, cluster }: LocalPart, host: Host, socket: string): void {
  const owner = statSync(dir.path);
  if (owner.uid === 0) return;
  for (const path of [cluster.runDir, host.runDir])
    grantAccess(realPath(path), owner, Access.search);
  grantAccess(realPath(socket), owner, Access.connect);
}

/** Gives the other nodes the images that were imported while their kubelets were stopped. */
async function syncImages({ dir }: LocalPart): Promise<void> {
  const kubelets = runningInstances(dir).filter(({ part }) => part === "kubelet");
  if (kubelets.length < 2 || kubelets.every(({ index }) => index > 0)) return;
  const sync = (): Promise<string> =>
    mustRun(selfCommand("image", "sync", `--data-dir=${dir.path}`));
  // Another kubelet may still be starting its runtime.
  await retry(sync, { interval: 500, timeout: 10_000 }).catch((err: unknown) =>
    logger("kubun").warn("Failed to copy the imported images; run 'kubun image sync'", { err }),
  );
}

async function startGuardReconciler(local: LocalPart, group: ComponentGroup): Promise<void> {
  const { cluster } = local;
  const guard = guardOf(cluster);
  if (!guard) return;
  // Calico's process records them.
  const pools = new PodPools(cluster.runDir);
  const unwatch = watchRecordedPools(cluster.runDir, (cidrs) => pools.set(cidrs));
  group.adopt(backgroundComponent("pod pools", async () => unwatch()));
  await group.start(
    new GuardReconciler({
      guard,
      claims: new PortClaims(cluster.id),
      transport: await connectAsAdmin(local),
      nodeName: nodeName(cluster, 0),
      network: { pools },
      podCidrs: [cluster.podCidr],
      isRouted: false,
      publishesGateway: false,
      hasProxy: false,
    }),
  );
}

/** Starts the runtime in `group`. Returns the kubelet's options that go with it. */
export async function startRuntime(
  local: LocalPart,
  host: Host,
  group: ComponentGroup,
): Promise<Partial<KubeletOptions>> {
  const { cluster, index } = local;
  const node = networkNode(cluster, host, await connectAs(local, { part: "calico node", index }));
  if (index === 0) {
    await group.start(await machineReconciler(cluster));
    await startGuardReconciler(local, group);
  }
  const sysctls = applicableSysctls(cluster, { ...forwardingSysctlsV4, ...bridge.sysctls });
  for (const [key, value] of Object.entries(sysctls)) host.setSysctl(key, value);
  await host.prepare({ name: node.name, podCidrs: [node.podCidr], network: bridge });
  const runtime = await makeRuntime(
    {
      ...host,
      clusterId: cluster.id,
      runtime: "embedded",
      externalEndpoint: "",
      // The machine's layer cache would outlast the cluster.
      sharing: layerSharing(host, "0"),
    },
    (await calicoNetwork.join(node)).inProcessPlugins,
  );
  await group.start(runtime.component!);
  shareRuntime(local, host, runtime.endpoint);
  await syncImages(local);
  return {
    ...kubeletPaths(host, runtime.netnsDir),
    containerRuntimeEndpoint: runtime.endpoint,
    // These default to directories of the node. Pods get none of root's registry logins.
    podLogsDir: undefined,
    containerLogsDir: undefined,
    dockerConfigFiles: [],
  };
}

/** Tests the pod network for `status`. */
export const podProber = (
  { dir, cluster }: LocalPart,
  host: Host,
  kubelet: ProberOptions["kubelet"],
): PodProber =>
  new PodProber({
    cniConfDir: cniConfDirOf(host),
    cidrs: [cluster.podCidr, cluster.serviceCidr],
    kubelet,
    tunnelPorts: [],
    // kube-proxy is another process, whose mode is not known here.
    spareServiceIp: undefined,
    admit: () => undefined,
    // Felix is another process, so with Calico any failure may be a policy's.
    policedNamespaces: () => (dir.read()?.network?.name === "calico" ? [""] : []),
    checkRuntime: async () => undefined,
  });
