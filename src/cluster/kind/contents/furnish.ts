// Gives a cluster of isolated nodes the files and objects that kubeadm and kind's manifests give
// one of the node image.
import { readFileSync } from "node:fs";
import { joinHostPort } from "../../../api/rules/ip.ts";
import { builtin } from "../../../client/resources.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import { urlPort } from "../../../platform/url-port.ts";
import { localPathVolumes } from "../../../provisioner/volume-types.ts";
import type { ControlPlaneContext } from "../../addons/addon.ts";
import { createDefault, createIfMissing, kubeSystem, runOnce } from "../../addons/objects.ts";
import type { ClusterFile } from "../../model/cluster-file.ts";
import { cidrsOf } from "../../model/dual-stack.ts";
import { nodeName, nodeNames } from "../../model/node-layout.ts";
import { isAddonEnabled } from "../../model/spec.ts";
import { versionOf } from "../../model/upgrade.ts";
import { writeNodeFile } from "../../node/node-root.ts";
import { publishClusterInfo } from "../../tokens/published.ts";
import {
  clusterConfiguration,
  kubeadmApiVersion,
  kubeletConfiguration,
  proxyConfiguration,
} from "../config/kubeadm-documents.ts";
import { adminConfFiles, type NodeFile, pkiFiles, pkiNodeFile } from "./node-files.ts";
import { createKubeadmObjects } from "./objects.ts";

const OBJECTS_CREATED = "kubun.dev/kind-objects-created";

/**
 * kind's documents with the cluster's names and networks. They lack the changes of the user's
 * patches.
 */
function kubeadmDocuments(
  cluster: ClusterFile,
  clusterName: string,
  endpoint: string,
  kubernetesVersion: string,
) {
  const [podSubnet, serviceSubnet] = [
    cidrsOf(cluster, "podCidr").join(),
    cidrsOf(cluster, "serviceCidr").join(),
  ];
  const networking = { podSubnet, serviceSubnet, dnsDomain: cluster.clusterDomain };
  const template = clusterConfiguration(kubeadmApiVersion(versionOf(cluster))).value;
  return {
    ClusterConfiguration: {
      ...template,
      clusterName,
      controlPlaneEndpoint: endpoint,
      kubernetesVersion,
      networking,
    },
    KubeletConfiguration: { ...kubeletConfiguration().value, clusterDomain: cluster.clusterDomain },
    KubeProxyConfiguration: {
      ...proxyConfiguration().value,
      mode: "nftables",
      clusterCIDR: podSubnet,
    },
  };
}

/** As release/node/kind/manifests/default-storage.yaml. */
function createStorageObjects(api: ApiTransport): Promise<unknown> {
  const namespace = { name: "local-path-storage" };
  const storageClass = {
    metadata: {
      name: "standard",
      annotations: { "storageclass.kubernetes.io/is-default-class": "true" },
    },
    provisioner: localPathVolumes.provisioner,
    reclaimPolicy: "Delete",
    volumeBindingMode: "WaitForFirstConsumer",
  };
  return Promise.all([
    createIfMissing(api, {
      target: { ...builtin("v1/Namespace"), ...namespace },
      object: { metadata: namespace },
    }),
    createDefault(api, {
      target: { ...builtin("storage.k8s.io/v1/StorageClass"), name: "standard" },
      object: storageClass,
    }),
  ]);
}

export async function furnishKindCluster({
  dir,
  cluster,
  plane,
  api,
  runSetupTask,
}: ControlPlaneContext): Promise<void> {
  const name = cluster.name ?? "kind";
  const endpoint = joinHostPort(nodeName(cluster, 0), urlPort(plane.server));
  const ca = readFileSync(dir.file("pki/ca.crt"), "utf8");
  await runSetupTask("kind-objects", async () => {
    const { gitVersion } = (await api.raw("/version")) as { gitVersion: string };
    const version = gitVersion.replace(/[-+].*/, "");
    const everyNode: NodeFile[] = [
      pkiNodeFile("ca.crt", ca),
      { path: "/kind/version", text: `${version}\n`, mode: 0o644 },
    ];
    const controlPlane = [
      ...everyNode,
      ...pkiFiles(dir),
      ...adminConfFiles(dir, name, `https://${endpoint}`),
    ];
    for (const index of nodeNames(cluster).keys())
      for (const { path, text, mode } of index < (cluster.controlPlanes ?? 1)
        ? controlPlane
        : everyNode)
        writeNodeFile(cluster, index, path, text, mode);
    await Promise.all([
      // Written at each start, because a clone has another CA than its source.
      publishClusterInfo(api, `https://${endpoint}`, ca),
      runOnce(api, kubeSystem, OBJECTS_CREATED, () =>
        Promise.all([
          createKubeadmObjects(api, kubeadmDocuments(cluster, name, endpoint, version)),
          isAddonEnabled(cluster, "provisioner") && createStorageObjects(api),
        ]),
      ),
    ]);
  });
}
