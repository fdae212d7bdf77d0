// The API objects of `kubeadm init`, without its add-ons. It does no I/O.

import { encodeYaml } from "../../api/codec/yaml.ts";
import type { KubeObject } from "../../api/object.ts";
import { ADMINS } from "./admins.ts";
import { clusterConfiguration, kubeletConfiguration } from "./documents.ts";
import { SYSTEM_NAMESPACE } from "./images.ts";
import type { ControlPlaneHost } from "./node.ts";

export type Manifest = KubeObject & { apiVersion: string; kind: string } & Record<string, unknown>;

const RBAC = "rbac.authorization.k8s.io";
const CSR_ROLES = "system:certificates.k8s.io:certificatesigningrequests";

export interface Subject {
  kind: "Group" | "User" | "ServiceAccount";
  name: string;
  namespace?: string;
  apiGroup?: string;
}

export const group = (name: string): Subject => ({ apiGroup: RBAC, kind: "Group", name });
export const joiningNodes: Subject = group("system:bootstrappers:kubeadm:default-node-token");
const nodes = group("system:nodes");

/** @param verbs and `resources` are separated by spaces */
export const rule = (verbs: string, apiGroup: string, resources: string): object => ({
  apiGroups: [apiGroup],
  resources: resources.split(" "),
  verbs: verbs.split(" "),
});

/** A ClusterRole, or with a namespace a Role. */
export const role = (name: string, rules: readonly object[], namespace?: string): Manifest => ({
  apiVersion: `${RBAC}/v1`,
  kind: namespace ? "Role" : "ClusterRole",
  metadata: { name, ...(namespace && { namespace }) },
  rules,
});

/** A ClusterRoleBinding, or with a namespace a RoleBinding. */
export const binding = (
  name: string,
  roleName: string,
  subjects: readonly Subject[],
  namespace?: string,
): Manifest => ({
  apiVersion: `${RBAC}/v1`,
  kind: namespace ? "RoleBinding" : "ClusterRoleBinding",
  metadata: { name, ...(namespace && { namespace }) },
  roleRef: { apiGroup: RBAC, kind: namespace ? "Role" : "ClusterRole", name: roleName },
  subjects,
});

export const configMap = (
  name: string,
  data: Readonly<Record<string, string>>,
  namespace = SYSTEM_NAMESPACE,
): Manifest => ({ apiVersion: "v1", kind: "ConfigMap", metadata: { name, namespace }, data });

/** A Role and a RoleBinding of this name, which let the subjects read one ConfigMap. */
export function configMapReaders(
  name: string,
  configMapName: string,
  subjects: readonly Subject[],
  { namespace = SYSTEM_NAMESPACE, verbs = "get" } = {},
): Manifest[] {
  const rules = [{ ...rule(verbs, "", "configmaps"), resourceNames: [configMapName] }];
  return [role(name, rules, namespace), binding(name, name, subjects, namespace)];
}

export function kubeadmObjects(host: ControlPlaneHost): Manifest[] {
  const anonymous: Subject = { apiGroup: RBAC, kind: "User", name: "system:anonymous" };
  return [
    binding(ADMINS, "cluster-admin", [group(ADMINS)]),
    configMap("kubeadm-config", { ClusterConfiguration: encodeYaml(clusterConfiguration(host)) }),
    ...configMapReaders("kubeadm:nodes-kubeadm-config", "kubeadm-config", [joiningNodes, nodes]),
    configMap("kubelet-config", { kubelet: encodeYaml(kubeletConfiguration(host.cluster)) }),
    ...configMapReaders("kubeadm:kubelet-config", "kubelet-config", [nodes, joiningNodes]),
    role("kubeadm:get-nodes", [rule("get", "", "nodes")]),
    binding("kubeadm:get-nodes", "kubeadm:get-nodes", [joiningNodes]),
    binding("kubeadm:kubelet-bootstrap", "system:node-bootstrapper", [joiningNodes]),
    binding("kubeadm:node-autoapprove-bootstrap", `${CSR_ROLES}:nodeclient`, [joiningNodes]),
    binding("kubeadm:node-autoapprove-certificate-rotation", `${CSR_ROLES}:selfnodeclient`, [
      nodes,
    ]),
    ...configMapReaders("kubeadm:bootstrap-signer-clusterinfo", "cluster-info", [anonymous], {
      namespace: "kube-public",
    }),
  ];
}
