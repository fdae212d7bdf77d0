// The images of kubeadm and kind whose programs kubun has.
import type * as core from "../../api/gen/core/v1.ts";
import { type KubernetesVersion, releaseOf } from "../../api/version.ts";

export const controlPlaneComponents = [
  "etcd",
  "kube-apiserver",
  "kube-controller-manager",
  "kube-scheduler",
] as const;

export type ControlPlaneComponent = (typeof controlPlaneComponents)[number];
export type AddonComponent = "kube-proxy" | "coredns" | "kindnetd" | "local-path-provisioner";
export type BuiltInComponent = ControlPlaneComponent | AddonComponent;

export const SYSTEM_NAMESPACE = "kube-system";
export const STORAGE_NAMESPACE = "local-path-storage";

/**
 * Names the image that kubun stands in for in this pod. Other pods get the original, even under the
 * same name: a second scheduler, or the API server of a nested cluster.
 */
export const BUILT_IN_ANNOTATION = "kubun.dev/built-in-image";

/**
 * A built-in component runs outside its container, so the pod reserves nothing. The zeros keep a
 * limit from becoming the request, and give JSON patches for kubeadm's pods a path to replace.
 */
export const noRequests = { cpu: "0", memory: "0" } as const;

const repositories: Readonly<Record<BuiltInComponent, string>> = {
  etcd: "registry.k8s.io/etcd",
  "kube-apiserver": "registry.k8s.io/kube-apiserver",
  "kube-controller-manager": "registry.k8s.io/kube-controller-manager",
  "kube-scheduler": "registry.k8s.io/kube-scheduler",
  "kube-proxy": "registry.k8s.io/kube-proxy",
  coredns: "registry.k8s.io/coredns/coredns",
  kindnetd: "docker.io/kindest/kindnetd",
  "local-path-provisioner": "docker.io/kindest/local-path-provisioner",
};

/** Those of kubeadm 1.34 and of kind. The other components have the tag of the release. */
const tags: Readonly<Partial<Record<BuiltInComponent, string>>> = {
  etcd: "3.6.5-0",
  coredns: "v1.12.1",
  kindnetd: "v20250512-df8de77b",
  "local-path-provisioner": "v20250214-acbabc1a",
};

export const imageOf = (component: BuiltInComponent, version: KubernetesVersion): string =>
  `${repositories[component]}:${tags[component] ?? releaseOf(version)}`;

/** A built-in component runs with the node's privileges, so only these namespaces get one. */
export const isSystemNamespace = (namespace: string | undefined): boolean =>
  namespace === SYSTEM_NAMESPACE || namespace === STORAGE_NAMESPACE;

/** Undefined for an ordinary container, as after a change of its image or its program. */
export function builtInComponentOf(
  { metadata }: Pick<core.Pod, "metadata">,
  { image, command }: core.Container,
): BuiltInComponent | undefined {
  if (!image || image !== metadata.annotations?.[BUILT_IN_ANNOTATION]) return undefined;
  if (!isSystemNamespace(metadata.namespace)) return undefined;
  const components = Object.keys(repositories) as BuiltInComponent[];
  const component = components.find((name) => image.startsWith(`${repositories[name]}:`));
  const program = command?.[0]?.split("/").at(-1) ?? component;
  return program === component ? component : undefined;
}

export const isWhollyBuiltIn = (pod: Pick<core.Pod, "metadata" | "spec">): boolean =>
  !pod.spec.initContainers?.length &&
  pod.spec.containers.every((container) => builtInComponentOf(pod, container));

/** A container's command line without the program. */
export const argumentsOf = ({ command = [], args = [] }: core.Container): string[] => [
  ...command.slice(1),
  ...args,
];
