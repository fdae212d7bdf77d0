// The objects of kubeadm that software looks for in a kind cluster. Calico's operator reads the pod
// CIDR from kubeadm-config, for example.
import { encodeYaml } from "../../../api/codec/yaml.ts";
import { configMaps } from "../../../client/resources.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import { adminBinding } from "../../addons/kubeadm-admins.ts";
import { type AddonObject, createIfMissing } from "../../addons/objects.ts";
import type { KubeadmConf } from "../config/kubeadm-conf.ts";

/** These only describe the cluster: no component reads them. */
const uploadedDocuments = [
  { kind: "ClusterConfiguration", name: "kubeadm-config", key: "ClusterConfiguration" },
  { kind: "KubeletConfiguration", name: "kubelet-config", key: "kubelet" },
  { kind: "KubeProxyConfiguration", name: "kube-proxy", key: "config.conf" },
] as const;

export async function createKubeadmObjects(
  api: ApiTransport,
  documents: KubeadmConf["documents"],
): Promise<void> {
  const uploads = uploadedDocuments.flatMap(({ kind, name, key }): AddonObject[] => {
    const metadata = { namespace: "kube-system", name };
    return documents[kind]
      ? [
          {
            target: { ...configMaps, ...metadata },
            object: { metadata, data: { [key]: encodeYaml(documents[kind]) } },
          },
        ]
      : [];
  });
  await Promise.all([adminBinding, ...uploads].map((object) => createIfMissing(api, object)));
}
