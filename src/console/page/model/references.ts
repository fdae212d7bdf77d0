// Finds the ConfigMaps, Secrets, PVCs and ServiceAccount that a pod references.
import type * as core from "../../../api/gen/core/v1.ts";
import { initAndRegularContainers } from "../../../api/rules/pods.ts";
import type { Reference } from "./kind.ts";

const referenceTo = (kind: string, name: string | undefined): Reference[] =>
  name ? [{ apiVersion: "v1", kind, name }] : [];

export const volumeReferences = (volume: core.Volume): Reference[] => [
  ...referenceTo("ConfigMap", volume.configMap?.name),
  ...referenceTo("Secret", volume.secret?.secretName),
  ...referenceTo("PersistentVolumeClaim", volume.persistentVolumeClaim?.claimName),
  ...(volume.projected?.sources ?? []).flatMap(({ configMap, secret }) => [
    ...referenceTo("ConfigMap", configMap?.name),
    ...referenceTo("Secret", secret?.name),
  ]),
];

export const envVarReferences = ({ valueFrom }: core.EnvVar): Reference[] => [
  ...referenceTo("ConfigMap", valueFrom?.configMapKeyRef?.name),
  ...referenceTo("Secret", valueFrom?.secretKeyRef?.name),
];

export const envFromReferences = ({ configMapRef, secretRef }: core.EnvFromSource): Reference[] => [
  ...referenceTo("ConfigMap", configMapRef?.name),
  ...referenceTo("Secret", secretRef?.name),
];

export const podReferences = ({ metadata, spec }: core.Pod): Reference[] => [
  ...referenceTo("ServiceAccount", spec.serviceAccountName),
  ...(spec.imagePullSecrets ?? []).flatMap(({ name }) => referenceTo("Secret", name)),
  ...(spec.volumes ?? []).flatMap((volume) =>
    volume.ephemeral
      ? referenceTo("PersistentVolumeClaim", `${metadata.name}-${volume.name}`)
      : volumeReferences(volume),
  ),
  ...initAndRegularContainers(spec).flatMap(({ env = [], envFrom = [] }) => [
    ...env.flatMap(envVarReferences),
    ...envFrom.flatMap(envFromReferences),
  ]),
];
