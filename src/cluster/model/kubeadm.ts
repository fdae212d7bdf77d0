// What a kind cluster keeps of kubeadm's configuration, from which its files and objects are made.
import { type Fields, validateShape } from "../../api/config/shape.ts";
import { clusterSetting } from "./setting.ts";

export type Json = Record<string, unknown>;

/** The documents after kind's patches. One that is absent has kind's defaults. */
export interface KubeadmDocuments {
  /** ClusterConfiguration. */
  cluster?: Json;
  /** KubeletConfiguration. */
  kubelet?: Json;
  /** KubeProxyConfiguration. */
  proxy?: Json;
  /** `patches.directory`, by the name of the node that has the directory. */
  patchDirectories?: Readonly<Record<string, string>>;
}

const shape: Fields = {
  cluster: { "*": "any" },
  kubelet: { "*": "any" },
  proxy: { "*": "any" },
  patchDirectories: { "*": "string" },
};

export const kubeadmSetting = clusterSetting<KubeadmDocuments | undefined>(
  "addons.kubeadm",
  "never",
  {
    placeholder: "JSON",
    help: "kubeadm's documents after the patches of kind's file; kind's clusters have this",
    hidden: true,
    fallback: undefined,
    schema: { type: "object" },
    parse: (text) => validateShape<KubeadmDocuments>(JSON.parse(text), shape, "reject"),
  },
);
