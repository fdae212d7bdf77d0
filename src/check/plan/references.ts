// Finds the objects without which an object of the input cannot be created, or its pods cannot run.
import type * as apps from "../../api/gen/apps/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { allContainers } from "../../api/rules/pods.ts";
import { storageClassOf } from "../../api/rules/volumes.ts";
import { isKind, type ObjectRef, podTemplateOf } from "../model/manifest.ts";

export interface Reference extends ObjectRef {
  /** The keys that are read from a ConfigMap or a Secret. */
  readonly keys: readonly string[];
}

const groups = {
  ConfigMap: "",
  Namespace: "",
  PersistentVolumeClaim: "",
  PriorityClass: "scheduling.k8s.io",
  RuntimeClass: "node.k8s.io",
  Secret: "",
  ServiceAccount: "",
  StorageClass: "storage.k8s.io",
} as const;

export type ReferencedKind = keyof typeof groups;

function reference(
  kind: ReferencedKind,
  name: unknown,
  namespace?: string,
  keys: readonly string[] = [],
): Reference[] {
  return typeof name === "string" && name !== ""
    ? [{ group: groups[kind], kind, namespace, name, keys }]
    : [];
}

type KeySource = Pick<core.ConfigMapProjection, "name" | "items" | "optional"> & { key?: string };

function dataReferences({ metadata, spec }: core.Pod): Reference[] {
  const required = (kind: ReferencedKind, source: KeySource | undefined): Reference[] => {
    if (!source || source.optional) return [];
    const keys = source.key ? [source.key] : source.items?.map(({ key }) => key);
    return reference(kind, source.name, metadata.namespace, keys);
  };
  const fromContainers = allContainers(spec).flatMap(({ env, envFrom }) => [
    ...(env ?? []).flatMap(({ valueFrom }) => [
      ...required("ConfigMap", valueFrom?.configMapKeyRef),
      ...required("Secret", valueFrom?.secretKeyRef),
    ]),
    ...(envFrom ?? []).flatMap(({ configMapRef, secretRef }) => [
      ...required("ConfigMap", configMapRef),
      ...required("Secret", secretRef),
    ]),
  ]);
  const fromVolumes = (spec.volumes ?? []).flatMap(({ configMap, secret, projected }) => [
    ...required("ConfigMap", configMap),
    ...required("Secret", secret && { ...secret, name: secret.secretName }),
    ...(projected?.sources ?? []).flatMap((source) => [
      ...required("ConfigMap", source.configMap),
      ...required("Secret", source.secret),
    ]),
  ]);
  return [...fromContainers, ...fromVolumes];
}

const classReference = ({ metadata, spec }: Partial<core.PersistentVolumeClaim>): Reference[] =>
  reference("StorageClass", storageClassOf({ metadata: metadata ?? {}, spec: spec ?? {} }));

function podReferences(pod: core.Pod, claimTemplates: readonly string[]): Reference[] {
  const { metadata, spec } = pod;
  // A StatefulSet's claim template replaces a volume of the same name.
  const volumes = (spec.volumes ?? []).filter(({ name }) => !claimTemplates.includes(name));
  const account = spec.serviceAccountName || spec.serviceAccount;
  return [
    ...(account === "default" ? [] : reference("ServiceAccount", account, metadata.namespace)),
    ...reference("PriorityClass", spec.priorityClassName),
    ...reference("RuntimeClass", spec.runtimeClassName),
    ...dataReferences(pod).filter(({ name }) => name !== "kube-root-ca.crt"),
    ...volumes.flatMap(({ persistentVolumeClaim, ephemeral }) => [
      ...reference("PersistentVolumeClaim", persistentVolumeClaim?.claimName, metadata.namespace),
      ...classReference(ephemeral?.volumeClaimTemplate ?? {}),
    ]),
  ];
}

function referencesInSpec(object: KubeObject): Reference[] {
  if (isKind(object, "/PersistentVolumeClaim")) return classReference(object);
  const pod = podTemplateOf(object);
  if (!pod) return [];
  const claims = (object as apps.StatefulSet).spec.volumeClaimTemplates ?? [];
  const claimNames = claims.map(({ metadata }) => metadata?.name ?? "");
  return [...podReferences(pod, claimNames), ...claims.flatMap(classReference)];
}

export function referencesOf(object: KubeObject): Reference[] {
  const namespace = reference("Namespace", object.metadata.namespace);
  try {
    return [...namespace, ...referencesInSpec(object)];
  } catch (error) {
    // The object is not validated yet. The API server will name the field of the wrong type.
    if (error instanceof TypeError) return namespace;
    throw error;
  }
}
