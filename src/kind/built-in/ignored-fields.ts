// The fields of a built-in pod that the original program would notice, and that do not reach the
// component because it runs outside the container. Each becomes a warning Event. Pure.

import { resolve } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import { isWithin } from "../../platform/is-within.ts";
import {
  argumentsOf,
  type BuiltInComponent,
  builtInComponentOf,
  controlPlaneComponents,
} from "../kubeadm/images.ts";

interface Subject {
  component: BuiltInComponent;
  spec: core.PodSpec;
  container: core.Container;
}

/** What the pods of kubeadm and kind have. The components behave as if it reached them. */
const usual: Partial<
  Record<BuiltInComponent, { env?: string[]; limits?: Record<string, string> }>
> = {
  coredns: { limits: { memory: "170Mi" } },
  kindnetd: {
    env: ["HOST_IP", "POD_IP", "POD_SUBNET", "CONTROL_PLANE_ENDPOINT"],
    limits: { cpu: "100m", memory: "50Mi" },
  },
  "local-path-provisioner": { env: ["POD_NAMESPACE"] },
};

/** A program reads these without a flag. The component gets the node's. */
const systemPaths = [
  "/etc/ssl",
  "/etc/pki",
  "/etc/hosts",
  "/etc/resolv.conf",
  "/etc/nsswitch.conf",
  "/etc/localtime",
];

const isControlPlane = (component: string): boolean =>
  controlPlaneComponents.some((name) => name === component);

const setFields = (fields: Record<string, unknown>): string[] =>
  Object.keys(fields).filter((name) => fields[name]);

function environmentFields({ component, container }: Subject): string[] {
  const commandLine = argumentsOf(container).join(" ");
  const variables = (container.env ?? []).filter(
    ({ name }) => !usual[component]?.env?.includes(name) && !commandLine.includes(`$(${name})`),
  );
  return [
    ...variables.map(({ name }) => `env[${name}]`),
    ...setFields({
      envFrom: container.envFrom?.length,
      workingDir: container.workingDir && !isControlPlane(component),
    }),
  ];
}

function confinementFields({ component, spec, container }: Subject): string[] {
  const limits = Object.entries(container.resources?.limits ?? {}).filter(
    ([name, value]) => usual[component]?.limits?.[name] !== value,
  );
  const security = { ...spec.securityContext, ...container.securityContext };
  const isCoredns = component === "coredns";
  const restrictions = setFields({
    runAsUser: security.runAsUser,
    runAsGroup: security.runAsGroup,
    supplementalGroups: security.supplementalGroups?.length,
    seLinuxOptions: security.seLinuxOptions,
    appArmorProfile: security.appArmorProfile?.type === "Localhost",
    seccompProfile: security.seccompProfile?.type === "Localhost",
    sysctls: security.sysctls?.length,
    "capabilities.drop": security.capabilities?.drop?.length && !isCoredns,
    readOnlyRootFilesystem: security.readOnlyRootFilesystem && !isCoredns,
  });
  return [
    ...limits.map(([name]) => `resources.limits.${name}`),
    ...restrictions.map((name) => `securityContext.${name}`),
    ...setFields({
      "spec.resources": spec.resources?.limits,
      "resources.claims": container.resources?.claims?.length,
      hostUsers: spec.hostUsers === false,
      runtimeClassName: spec.runtimeClassName,
    }),
  ];
}

function networkFields({ component, spec }: Subject): string[] {
  // It listens in its pod's network, and reads its pod's files.
  if (component === "coredns") return [];
  return setFields({
    hostAliases: spec.hostAliases?.length && (component === "etcd" || !isControlPlane(component)),
    hostNetwork: !spec.hostNetwork && component !== "local-path-provisioner",
    dnsPolicy: spec.dnsPolicy === "None" || spec.dnsPolicy === "ClusterFirstWithHostNet",
    dnsConfig: spec.dnsConfig,
  });
}

function volumeFields({ component, spec, container }: Subject): string[] {
  const isIgnored = ({ name, mountPath, subPath = "", subPathExpr }: core.VolumeMount): boolean => {
    const source = spec.volumes?.find((volume) => volume.name === name)?.hostPath?.path;
    // The control plane starts without the kubelet, which makes all other volumes.
    if (isControlPlane(component) && (source === undefined || subPathExpr)) return true;
    const path = resolve("/", mountPath);
    const isNodesOwn = source !== undefined && resolve(source, subPath) === path;
    return (
      component !== "coredns" && !isNodesOwn && systemPaths.some((each) => isWithin(path, each))
    );
  };
  return (container.volumeMounts ?? [])
    .filter(isIgnored)
    .map(({ name }) => `volumeMounts[${name}]`);
}

const lifecycleFields = ({ component, spec, container }: Subject): string[] =>
  setFields({
    // The control plane starts and stops with its manifest, and not with its container.
    initContainers: isControlPlane(component) && spec.initContainers?.length,
    lifecycle: isControlPlane(component) && container.lifecycle,
    // It uses the node's credentials.
    serviceAccountName: component === "kindnetd" && spec.serviceAccountName !== "kindnet",
    args: component === "kindnetd" && argumentsOf(container).length,
  });

const rules = [environmentFields, confinementFields, networkFields, volumeFields, lifecycleFields];

/** @param pod as the API or its manifest has it */
export function ignoredFieldsOf(pod: Pick<core.Pod, "metadata" | "spec">): string[] {
  return pod.spec.containers.flatMap((container) => {
    const component = builtInComponentOf(pod, container);
    return component ? rules.flatMap((rule) => rule({ component, spec: pod.spec, container })) : [];
  });
}

/** Only the kubelet's copy of a pod has it, where the placeholder has replaced the container. */
const IGNORED_ANNOTATION = "kubun.dev/ignored-fields";

/** Marks the pod for `ignoredFieldWarnings`. Returns one without such fields unchanged. */
export function withIgnoredFields(pod: core.Pod): core.Pod {
  const fields = ignoredFieldsOf(pod);
  if (fields.length === 0) return pod;
  const annotations = { ...pod.metadata.annotations, [IGNORED_ANNOTATION]: fields.join(", ") };
  return { ...pod, metadata: { ...pod.metadata, annotations } };
}

export function ignoredFieldWarnings(pod: core.Pod): { reason: string; message: string }[] {
  const fields = pod.metadata.annotations?.[IGNORED_ANNOTATION];
  if (!fields) return [];
  const message = `The built-in component runs outside its container, so these fields do not apply to it: ${fields}. To run the original program, change the image.`;
  return [{ reason: "FieldsIgnored", message }];
}
