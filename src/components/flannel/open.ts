// Opens Flannel from flanneld's flags. pod-network.ts opens it from a cluster's settings.

import { settingsOf } from "../../api/options/settings.ts";
import type { Flannel, FlannelOptions } from "../../flannel/mod.ts";
import type { SubnetManager } from "../../flannel/model/types.ts";
import { flannelOptions } from "../../flannel/settings.ts";
import { etcdLeaseOptions, nodeLeaseOptions } from "../../flannel/subnets/settings.ts";
import { FLANNEL_VERSION } from "../../flannel/version.ts";
import { readSubnetFile } from "../../network/flannel-subnet-file.ts";
import { announceServer, clusterTransport } from "../model/server-config.ts";
import type { FlannelValues } from "./flags.ts";

/** Opens the subnet manager that the flags select. */
async function openSubnets(
  o: FlannelValues,
  nodeName: string | undefined,
  resources: AsyncDisposableStack,
): Promise<SubnetManager> {
  const { EtcdSubnetManager, findNodeName, NodeSubnetManager, openStore } = await import(
    "../../flannel/mod.ts"
  );
  if (o["kube-subnet-mgr"]) {
    const server = { kubeconfig: o["kubeconfig-file"], master: o["kube-api-url"] };
    const transport = await clusterTransport(server, `flannel/${FLANNEL_VERSION}`);
    return new NodeSubnetManager({
      transport,
      nodeName: nodeName ?? (await findNodeName(transport, process.env)),
      netConf: { path: o["net-config-path"] },
      ...settingsOf(nodeLeaseOptions, o),
      setNodeNetworkUnavailable: o["set-node-network-unavailable"],
    });
  }
  const store = openStore({
    endpoints: o["etcd-endpoints"],
    cafile: o["etcd-cafile"],
    certfile: o["etcd-certfile"],
    keyfile: o["etcd-keyfile"],
    username: o["etcd-username"],
    password: o["etcd-password"],
  });
  const { subnet: ipv4, ipv6Subnet: ipv6 } = readSubnetFile(o["subnet-file"]);
  const subnets = new EtcdSubnetManager({
    store,
    previous: { ...(ipv4 ? { ipv4 } : {}), ...(ipv6 ? { ipv6 } : {}) },
    ...settingsOf(etcdLeaseOptions, o),
  });
  announceServer(`etcd at ${o["etcd-endpoints"]}`, "--etcd-endpoints");
  resources.defer(() => store.close());
  return subnets;
}

/** The node of a local cluster, and that cluster's devices and tables. */
export interface LocalFlannel extends Pick<FlannelOptions, "names" | "wireguardKeyFile"> {
  nodeName: string;
}

export async function openFlannel(
  o: FlannelValues,
  resources: AsyncDisposableStack,
  local?: LocalFlannel,
): Promise<Flannel> {
  const { Flannel } = await import("../../flannel/mod.ts");
  return new Flannel({
    subnets: await openSubnets(o, local?.nodeName, resources),
    names: local?.names,
    interface: {
      names: o.iface,
      patterns: o["iface-regex"],
      canReach: o["iface-can-reach"],
      publicIP: o["public-ip"],
      publicIPv6: o["public-ipv6"],
    },
    subnetFile: o["subnet-file"],
    wireguardKeyFile: process.env.WIREGUARD_KEY_FILE ?? local?.wireguardKeyFile,
    traffic: {
      masquerade: o["ip-masq"],
      randomPorts: !o["ip-masq-fully-random-disable"],
      forward: o["iptables-forward-rules"],
    },
    blackhole: o["ip-blackhole-route"],
    ...settingsOf(flannelOptions, o),
  });
}
