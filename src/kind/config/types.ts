// kind's configuration file, kind.x-k8s.io/v1alpha4.

export const KIND_API_VERSION = "kind.x-k8s.io/v1alpha4";

export interface KubeadmPatches {
  kubeadmConfigPatches?: string[];
  kubeadmConfigPatchesJSON6902?: {
    group?: string;
    version?: string;
    kind?: string;
    patch?: string;
  }[];
}

export interface KindMount {
  hostPath?: string;
  containerPath?: string;
  readOnly?: boolean;
  selinuxRelabel?: boolean;
  propagation?: string;
}

export interface KindPortMapping {
  containerPort?: number;
  hostPort?: number;
  listenAddress?: string;
  protocol?: string;
}

export interface KindNode extends KubeadmPatches {
  role?: string;
  image?: string;
  labels?: Record<string, string>;
  extraMounts?: KindMount[];
  extraPortMappings?: KindPortMapping[];
}

export interface KindNetworking {
  ipFamily?: string;
  apiServerPort?: number;
  apiServerAddress?: string;
  podSubnet?: string;
  serviceSubnet?: string;
  disableDefaultCNI?: boolean;
  kubeProxyMode?: string;
  dnsSearch?: string[];
}

export interface KindConfig extends KubeadmPatches {
  name?: string;
  nodes?: KindNode[];
  networking?: KindNetworking;
  featureGates?: Record<string, boolean>;
  runtimeConfig?: Record<string, string>;
  containerdConfigPatches?: string[];
  containerdConfigPatchesJSON6902?: string[];
}

export interface NamedNode extends KindNode {
  name: string;
  role: "control-plane" | "worker";
  /** The node's field path in kind's file, such as "nodes[2]". */
  fieldPath: string;
}
