// Finds the ConfigMaps, Secrets, PVCs and ServiceAccount that a pod references.
import type * as core from "../../../api/gen/core/v1.ts";
import { initAndRegularContainers } from "../../../api/rules/pods.ts";
import type { Reference } from "./kind.ts";

const named = (kind: string, name: string | undefined): Reference[] => (name ? [{ apiVersion: "v1", kind, name }] : []);

export const volumeReferences = (volume: core.Volume): Reference[] => [
  ...named("ConfigMap", volume.configMap?.name),
  ...named("Secret", volume.secret?.secretName),
  ...named("PersistentVolumeClaim", volume.persistentVolumeClaim?.claimName),
  ...(volume.projected?.sources ?? []).flatMap(({ configMap, secret }) => [
    ...named("ConfigMap", configMap?.name),
    ...named("Secret", secret?.name),
  ]),
];

export const variableReferences = ({ valueFrom }: core.EnvVar): Reference[] => [
  ...named("ConfigMap", valueFrom?.configMapKeyRef?.name),
  ...named("Secret", valueFrom?.secretKeyRef?.name),
];

export const envFromReferences = ({ configMapRef, secretRef }: core.EnvFromSource): Reference[] => [
  ...named("ConfigMap", configMapRef?.name),
  ...named("Secret", secretRef?.name),
];

export const podReferences = ({ metadata, spec }: core.Pod): Reference[] => [
  ...named("ServiceAccount", spec.serviceAccountName),
  ...(spec.imagePullSecrets ?? []).flatMap(({ name }) => named("Secret", name)),
  ...(spec.volumes ?? []).flatMap((volume) =>
    volume.ephemeral ? named("PersistentVolumeClaim", `${metadata.name}-${volume.name}`) : volumeReferences(volume),
  ),
  ...initAndRegularContainers(spec).flatMap(({ env = [], envFrom = [] }) => [
    ...env.flatMap(variableReferences),
    ...envFrom.flatMap(envFromReferences),
  ]),
];
