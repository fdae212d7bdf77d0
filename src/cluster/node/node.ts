// One node of a cluster: runtime, kubelet and proxy, on the machine itself or
// inside a network namespace.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { addressIn } from "../../api/rules/ip.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { bridgeName } from "../../network/bridge.ts";
import { writeCniConfig } from "../../network/cni.ts";
import { PortClaims } from "../../network/port-claims.ts";
import type { Component } from "../../platform/component.ts";
import { shareNewFiles } from "../../platform/files.ts";
import { renameHost } from "../../platform/linux/netns.ts";
import { makePrivateDirectory } from "../../platform/linux/private-directory.ts";
import { realPath } from "../../platform/real-path.ts";
import { nodeAddons } from "../addons/table.ts";
import type { Pki } from "../certificates/pki.ts";
import type { Renewal } from "../certificates/renewal.ts";
import { uplinkOf } from "../hosts/namespaces.ts";
import { claimsWithin } from "../machine/claims.ts";
import { prepareHost } from "../machine/machine.ts";
import { forwardingV6, setSysctl } from "../machine/sysctls.ts";
import { nodeV6, rangesOf } from "../model/dual-stack.ts";
import { podNetwork } from "../model/network-choice.ts";
import { policyTable, proxyTable } from "../model/node-layout.ts";
import { Access, share } from "../model/owner.ts";
import type { Progress } from "../progress/progress.ts";
import { makeRuntime } from "./runtime.ts";
import type { NodeSpec } from "./spec.ts";

export interface RunningNode {
  spec: NodeSpec;
  runtimeEndpoint: string;
  components: Component[];
}

/** Starts a node's systems side by side; resolves when each serves. */
export async function startNode(
  spec: NodeSpec,
  pki: Pki,
  renewal: Renewal,
  transport: (user: string, ...groups: string[]) => ApiTransport,
  progress: Progress,
): Promise<RunningNode> {
  shareNewFiles();
  for (const dir of new Set([spec.dir, spec.runtimeDir])) makePrivateDirectory(dir);
  const components: Component[] = [];
  const start = async (c: Component, note = ""): Promise<void> => {
    components.push(c);
    await progress.run(
      c.name,
      () => c.start(),
      () => note,
    );
  };
  try {
    const podNet = await podNetwork(spec);
    const podCidrV6 = spec.ipv6?.podCidr && nodeV6(spec.ipv6.podCidr, spec.index).podCidr;
    prepareHost({ ...podNet.sysctls, ...(podCidrV6 ? forwardingV6() : {}) }, spec.index > 0);
    // Pods on the host's network have its name, by which their clients tell nodes apart.
    if (spec.index > 0) renameHost(spec.name);
    const network = await podNet.join({
      ...spec,
      podCidrV6,
      clusterPodCidrV6: spec.ipv6?.podCidr,
      ipamDir: join(spec.dir, "cni/ipam"),
      uplink: uplinkOf(spec.clusterId, spec.index),
      transport: () => transport(podNet.user!),
    });
    // The embedded runtime opens host ports itself.
    const ports = spec.runtime === "containerd" ? await import("../../runtime/cni/hostport.ts") : undefined;
    const programs = ports
      ? new Map([...(network.programs ?? []), [ports.hostPortPlugin.type, ports.hostPortProgram(spec.clusterId)]])
      : network.programs;
    const connectPods = () => writeCniConfig(spec.cniConfDir, [...network.plugins(), ...(ports ? [ports.hostPortPlugin] : [])]);
    if (!network.daemon) connectPods();
    const [serving, { Kubelet }, { Proxy: KubeProxy }, { Felix }, addons, runtime] = await Promise.all([
      renewal.issue(pki, {
        name: `kubelet-${spec.name}`,
        commonName: `system:node:${spec.name}`,
        organizations: ["system:nodes"],
        hosts: [spec.name, spec.ip],
      }),
      import("../../kubelet/mod.ts"),
      import("../../proxy/mod.ts"),
      import("../../calico/felix/mod.ts"),
      nodeAddons(spec, { nodeName: spec.name, address: spec.ip, dir: spec.dir, transport: transport("system:kubun-provisioner") }),
      // The kubelet is there before the runtime, and so its pods, start.
      makeRuntime(spec, programs, (containerId) => kubelet.expectEnd(containerId)),
    ]);
    const setKernel = spec.index > 0 ? (key: string, value: string) => writeFileSync(join("/proc/sys", key), value) : setSysctl;
    const felix = new Felix({
      transport: transport("system:calico-node"),
      nodeName: spec.name,
      tableName: policyTable(spec.clusterId),
      podNetworks: network.podLinks ? [] : [spec.podCidr, ...(podCidrV6 ? [podCidrV6] : [])],
      bridge: network.podLinks ?? bridgeName(spec.clusterId),
      ipv4Only: podCidrV6 === undefined,
      setSysctl: setKernel,
    });
    const kubelet: InstanceType<typeof Kubelet> = new Kubelet({
      transport: transport(`system:node:${spec.name}`, "system:nodes"),
      nodeName: spec.name,
      // The pods' bridge has one of IPv6 from the start; what other networks make comes later, or has none.
      nodeIP: podCidrV6 && !network.daemon ? `${spec.ip},${addressIn(podCidrV6, 1)}` : spec.ip,
      podCIDR: [spec.podCidr, ...(podCidrV6 ? [podCidrV6] : [])].join(),
      containerRuntimeEndpoint: runtime.endpoint,
      rootDir: join(spec.dir, "kubelet"),
      serving: {
        host: spec.ip,
        port: 10250,
        tls: { ...serving.current, clientCa: pki.ca.cert },
        fallbackToFreePort: true,
        listening: (_, listener) => serving.onRenewed((pair) => listener.useCertificate(pair)),
      },
      clusterDNS: [spec.dnsIp],
      clusterDomain: spec.clusterDomain,
      featureGates: spec.featureGates,
      cgroupRoot: spec.cgroupRoot,
      // The disk is the user's, who may keep it as full as they like: no pod and no image of theirs goes for that.
      evictionHard: { "memory.available": "100Mi" },
      imageGCHighThresholdPercent: 100,
      connected: (pod, addresses) => felix.admit(pod, addresses),
    });
    const proxy = new KubeProxy({
      transport: transport("system:kube-proxy", "system:node-proxier"),
      nodeName: spec.name,
      tableName: proxyTable(spec.clusterId),
      featureGates: spec.featureGates,
      podCidrs: [spec.clusterPodCidr, ...(spec.ipv6?.podCidr ? [spec.ipv6.podCidr] : []), ...spec.hostNetworks],
      hostCidrs: spec.hostNetworks,
      ...(network.translates ? { outgoing: spec.hostNetworks } : {}),
      serviceCidrs: rangesOf({ ...spec, podCidr: spec.clusterPodCidr }, "serviceCidr"),
      portClaims: new PortClaims(spec.clusterId),
      routed: claimsWithin(spec.serviceCidr, spec.clusterId),
      setSysctl: setKernel,
      // By upstream's ports.
      status: { health: [spec.ip, "127.0.0.1"].map((host) => ({ host, port: 10256 })), status: [{ host: "127.0.0.1", port: 10249 }] },
    });
    await Promise.all([
      (async () => {
        if (runtime.component) {
          await start(runtime.component, `--runtime ${runtime.kind}`);
          // For `kubun image`.
          share(realPath(spec.runDir), spec.owner, Access.search);
          share(realPath(runtime.endpoint), spec.owner, Access.connect);
        } else progress.step({ name: "container runtime", state: "ready", note: runtime.endpoint, took: 0 });
        await start(kubelet);
      })(),
      start(proxy),
      start(felix),
      ...addons.map((addon) => start(addon)),
      // It waits for the node that the kubelet registers.
      network.daemon && start(network.daemon).then(connectPods),
    ]);
    return { spec, runtimeEndpoint: runtime.endpoint, components };
  } catch (e) {
    for (const c of components.reverse()) await c.stop();
    throw e;
  }
}
