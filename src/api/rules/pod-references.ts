// Finds the Secrets, ConfigMaps and claims that a kubelet needs to run a pod
// (k8s.io/kubernetes/pkg/api/v1/pod and pkg/api/v1/persistentvolume).
import type * as core from "../gen/core/v1.ts";
import { allContainers } from "./pods.ts";

type Named = { readonly name?: string } | undefined;

const nonEmptyNames = (names: readonly (string | undefined)[]): Set<string> =>
  new Set(names.filter((name) => name !== undefined && name !== "") as string[]);

/** The Secrets that a volume mounts or authenticates with. */
function volumeSecrets(v: core.Volume): (string | undefined)[] {
  const withSecret: Named[] = [
    v.cephfs,
    v.cinder,
    v.flexVolume,
    v.rbd,
    v.scaleIO,
    v.iscsi,
    v.storageos,
  ].map((source) => source?.secretRef);
  return [
    v.secret?.secretName,
    v.azureFile?.secretName,
    v.csi?.nodePublishSecretRef?.name,
    ...withSecret.map((ref) => ref?.name),
    ...(v.projected?.sources ?? []).map((source) => source.secret?.name),
  ];
}

/** Names of the Secrets in the pod's namespace. */
export function secretsOf({ spec }: Pick<core.Pod, "spec">): Set<string> {
  return nonEmptyNames([
    ...(spec.imagePullSecrets ?? []).map((ref) => ref.name),
    ...allContainers(spec).flatMap((c) => [
      ...(c.envFrom ?? []).map((from) => from.secretRef?.name),
      ...(c.env ?? []).map((env) => env.valueFrom?.secretKeyRef?.name),
    ]),
    ...(spec.volumes ?? []).flatMap(volumeSecrets),
  ]);
}

/** Names of the ConfigMaps in the pod's namespace. */
export function configMapsOf({ spec }: Pick<core.Pod, "spec">): Set<string> {
  return nonEmptyNames([
    ...allContainers(spec).flatMap((c) => [
      ...(c.envFrom ?? []).map((from) => from.configMapRef?.name),
      ...(c.env ?? []).map((env) => env.valueFrom?.configMapKeyRef?.name),
    ]),
    ...(spec.volumes ?? []).flatMap((v) => [
      v.configMap?.name,
      ...(v.projected?.sources ?? []).map((source) => source.configMap?.name),
    ]),
  ]);
}

/** The name of a volume's PVC. A generic ephemeral volume's PVC is named "<pod>-<volume>". */
export const pvcNameOf = (
  { metadata }: Pick<core.Pod, "metadata">,
  volume: core.Volume,
): string | undefined =>
  volume.persistentVolumeClaim?.claimName ??
  (volume.ephemeral ? `${metadata.name}-${volume.name}` : undefined);

/** Names of the PersistentVolumeClaims in the pod's namespace. */
export const pvcNamesOf = (pod: Pick<core.Pod, "metadata" | "spec">): Set<string> =>
  nonEmptyNames((pod.spec.volumes ?? []).map((volume) => pvcNameOf(pod, volume)));

/** The names of the pod's ResourceClaims, except those not yet created from their templates. */
export function resourceClaimsOf({ spec, status }: Pick<core.Pod, "spec" | "status">): Set<string> {
  const generatedNames = new Map(
    (status?.resourceClaimStatuses ?? []).map((s) => [s.name, s.resourceClaimName]),
  );
  return nonEmptyNames([
    ...(spec.resourceClaims ?? []).map(
      (claim) => claim.resourceClaimName ?? generatedNames.get(claim.name),
    ),
    status?.extendedResourceClaimStatus?.resourceClaimName,
  ]);
}

/** The Secrets that a kubelet needs to mount a volume. */
export function volumeSecretsOf({
  spec,
}: Pick<core.PersistentVolume, "spec">): { namespace: string; name: string }[] {
  const { azureFile, csi } = spec;
  const refs = [
    spec.cinder?.secretRef,
    csi?.nodePublishSecretRef,
    csi?.nodeStageSecretRef,
    csi?.nodeExpandSecretRef,
  ];
  // The namespace of these references defaults to the PVC's.
  const inTreeRefs = [
    ...[spec.cephfs, spec.flexVolume, spec.rbd, spec.scaleIO, spec.iscsi, spec.storageos].map(
      (source) => source?.secretRef,
    ),
    azureFile && { name: azureFile.secretName, namespace: azureFile.secretNamespace },
  ];
  const claimNamespace = spec.claimRef?.namespace;
  return [
    ...refs,
    ...inTreeRefs.map((ref) => ref && { ...ref, namespace: ref.namespace || claimNamespace }),
  ].flatMap((ref) =>
    ref?.name && ref.namespace ? [{ namespace: ref.namespace, name: ref.name }] : [],
  );
}

/** Volume types that reference API objects, with a description of each. */
const volumes: readonly (readonly [keyof core.Volume, string])[] = [
  ["configMap", "configmaps (via configmap volumes)"],
  ["secret", "secrets (via secret volumes)"],
  ["csi", "csidrivers (via CSI volumes)"],
  ["glusterfs", "endpoints (via glusterFS volumes)"],
  ["persistentVolumeClaim", "persistentvolumeclaims"],
  ["ephemeral", "persistentvolumeclaims (via ephemeral volumes)"],
  ["azureFile", "secrets (via azureFile volumes)"],
];
const projections: readonly (readonly [keyof core.VolumeProjection, string])[] = [
  ["configMap", "configmaps (via projected volumes)"],
  ["secret", "secrets (via projected volumes)"],
  ["serviceAccountToken", "serviceaccounts (via projected volumes)"],
  ["clusterTrustBundle", "clustertrustbundles"],
  ["podCertificate", "podcertificates"],
];

/** Describes a pod's first reference to an API object; undefined if it has none. */
export function apiReferenceOf(pod: core.Pod): string | undefined {
  const { spec } = pod;
  if (spec.serviceAccountName) return "serviceaccounts";
  if (secretsOf(pod).size > 0) return "secrets";
  if (configMapsOf(pod).size > 0) return "configmaps";
  if (spec.resourceClaims?.length) return "resourceclaims";
  for (const volume of spec.volumes ?? []) {
    const found = volumes.find(([type]) => volume[type]);
    if (found) return found[1];
    for (const source of volume.projected?.sources ?? []) {
      const projected = projections.find(([type]) => source[type]);
      if (projected) return projected[1];
    }
  }
  return undefined;
}
