// Makes stand-ins for the objects that the input expects from elsewhere.
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { type KubeObject, parseApiVersion } from "../../api/object.ts";
import { LOCAL_PROVISIONER } from "../../api/rules/local-volumes.ts";
import { storageClassOf } from "../../api/rules/volumes.ts";
import { CRD, groupOf, idOf, idOfRef, isKind, type Manifest, titleOf } from "../model/manifest.ts";
import type { ClusterState } from "../model/state.ts";
import { definedKinds, isBuiltin, type Kinds } from "./kinds.ts";
import { type Reference, type ReferencedKind, referencesOf } from "./references.ts";

export interface Assumption {
  /** Created unless the cluster has it already. */
  readonly object: KubeObject;
  /** The entry under "Not checked", unless the input brings the object later. */
  readonly note?: string;
}

const NO_PROVISIONER = "kubernetes.io/no-provisioner";
const ASSUMED_PATH = "/assumed";

const dataOf = (keys: readonly string[], value: string): Record<string, string> =>
  Object.fromEntries(keys.map((key) => [key, value]));

const standIns: Readonly<Record<ReferencedKind, (keys: readonly string[]) => object>> = {
  ConfigMap: (keys) => ({ data: dataOf(keys, "assumed") }),
  Namespace: () => ({}),
  PersistentVolumeClaim: () => ({
    spec: { accessModes: ["ReadWriteMany"], resources: { requests: { storage: "1Gi" } } },
  }),
  PriorityClass: () => ({ value: 0 }),
  RuntimeClass: () => ({ handler: "assumed" }),
  Secret: (keys) => ({ stringData: dataOf(keys, "assumed") }),
  ServiceAccount: () => ({}),
  StorageClass: () => ({
    provisioner: LOCAL_PROVISIONER,
    volumeBindingMode: "WaitForFirstConsumer",
    allowVolumeExpansion: true,
  }),
};

function assumeObject({ group, kind, namespace, name, keys }: Reference): Assumption {
  const object = {
    apiVersion: group ? `${group}/v1` : "v1",
    kind,
    metadata: { name, ...(namespace && { namespace }) },
    ...standIns[kind as ReferencedKind](keys),
  };
  const withKeys = keys.length > 0 ? `, with ${keys.join(", ")}` : "";
  return { object, note: `${titleOf({ kind, name })} is assumed to exist${withKeys}` };
}

export const assumeNamespace = (name: string): Assumption =>
  assumeObject({ group: "", kind: "Namespace", name, keys: [] });

function assumeCrd(resources: readonly KubeObject[]): Assumption {
  const group = groupOf(resources[0]!);
  const kind = resources[0]!.kind!;
  const plural = `${kind.toLowerCase()}s`;
  const versions = new Set(resources.map(({ apiVersion }) => parseApiVersion(apiVersion!).version));
  const object: CustomResourceDefinition = {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: {
      name: `${plural}.${group}`,
      // Groups below k8s.io need this annotation.
      annotations: { "api-approved.kubernetes.io": "unapproved, assumed by kubun check" },
    },
    spec: {
      group,
      names: { kind, plural },
      scope: "Namespaced",
      versions: [...versions].map((name, index) => ({
        name,
        served: true,
        storage: index === 0,
        schema: {
          openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true },
        },
      })),
    },
  };
  return { object, note: `the CRD of ${kind} (${group}) is assumed, and accepts any fields` };
}

/**
 * The CRDs that the manifests use, and that neither they nor the cluster have.
 * @param next the manifests that an upgrade will apply, whose API versions must be served too
 */
export function assumeCrds(
  manifests: readonly Manifest[],
  kinds: Kinds,
  next: readonly Manifest[] = [],
): Assumption[] {
  const groupKindOf = (object: KubeObject): string => `${groupOf(object)}/${object.kind}`;
  const defined = definedKinds(manifests);
  const definedNext = definedKinds(next);
  const missing = manifests
    .map(({ object }) => object)
    .filter((object) => !isBuiltin(object) && !defined.has(groupKindOf(object)))
    .filter((object) => !kinds.inAnyVersion(groupOf(object), object.kind!));
  const nextByKind = Map.groupBy(
    next.map(({ object }) => object),
    groupKindOf,
  );
  return [...Map.groupBy(missing, groupKindOf)].map(([groupKind, resources]) => {
    const assumption = assumeCrd([...resources, ...(nextByKind.get(groupKind) ?? [])]);
    return { ...assumption, object: definedNext.get(groupKind) ?? assumption.object };
  });
}

/** Whether a PVC gets its name from one of these StatefulSets. */
function isFromClaimTemplate({ kind, name }: Reference, prefixes: ReadonlySet<string>): boolean {
  return kind === "PersistentVolumeClaim" && prefixes.has(name.replace(/-\d+$/, ""));
}

function claimPrefixesOf(object: KubeObject): string[] {
  const { spec } = object as { spec?: { volumeClaimTemplates?: Partial<KubeObject>[] } };
  return Array.isArray(spec?.volumeClaimTemplates)
    ? spec.volumeClaimTemplates.map((claim) => `${claim?.metadata?.name}-${object.metadata.name}`)
    : [];
}

/** The objects that the manifests refer to and do not have, with namespaces first. */
export function assumeObjects(manifests: readonly Manifest[]): Assumption[] {
  const objects = manifests.map(({ object }) => object);
  const ids = new Set(objects.map(idOf));
  const claimPrefixes = new Set(objects.flatMap(claimPrefixesOf));
  const missing = objects
    .flatMap(referencesOf)
    .filter((ref) => !ids.has(idOfRef(ref)) && !isFromClaimTemplate(ref, claimPrefixes));
  return [...Map.groupBy(missing, idOfRef).values()]
    .map((refs) => ({ ...refs[0]!, keys: [...new Set(refs.flatMap(({ keys }) => keys))].sort() }))
    .sort((a, b) => Number(b.kind === "Namespace") - Number(a.kind === "Namespace"))
    .map(assumeObject);
}

/** Volumes for the PVCs that wait for one that an administrator creates. */
export function assumeVolumes({ claims, volumes, storageClasses }: ClusterState): Assumption[] {
  const given = volumes.filter(({ spec }) => spec.hostPath?.path !== ASSUMED_PATH);
  const inputClasses = new Set(given.map(storageClassOf));
  const staticClasses = new Set(
    storageClasses
      .filter(({ provisioner }) => provisioner === NO_PROVISIONER)
      .map(({ metadata }) => metadata.name),
  );
  const names = new Set(volumes.map(({ metadata }) => metadata.name));
  const needsVolume = (claim: core.PersistentVolumeClaim): boolean => {
    if (claim.status?.phase !== "Pending") return false;
    if (claim.spec.volumeName) return !names.has(claim.spec.volumeName);
    const storageClass = storageClassOf(claim);
    // If the input has volumes for this class, one of them is meant to fit.
    const isStatic = storageClass === "" || staticClasses.has(storageClass);
    return isStatic && !inputClasses.has(storageClass);
  };
  return claims.filter(needsVolume).map((claim) => {
    const { namespace, name, uid } = claim.metadata;
    const object: core.PersistentVolume = {
      apiVersion: "v1",
      kind: "PersistentVolume",
      metadata: { name: claim.spec.volumeName || `assumed-${uid}` },
      spec: {
        capacity: claim.spec.resources?.requests,
        accessModes: claim.spec.accessModes,
        volumeMode: claim.spec.volumeMode,
        storageClassName: storageClassOf(claim),
        claimRef: { namespace, name },
        hostPath: { path: ASSUMED_PATH },
      },
    };
    return { object, note: `a PersistentVolume for the PVC ${name} is assumed to exist` };
  });
}

/** What runs in a real cluster and not here, for the objects that were written. */
export function notesOn(objects: readonly KubeObject[]): string[] {
  return objects.flatMap((object) => {
    const { name } = object.metadata;
    const { webhooks, provisioner, spec } = object as {
      webhooks?: { name: string }[];
      provisioner?: string;
      spec?: { service?: object; conversion?: { strategy: string } };
    };
    if (!isBuiltin(object)) return [`no operator acts on ${object.kind} (${groupOf(object)})`];
    if (webhooks) return webhooks.map((webhook) => `the webhook ${webhook.name} was not called`);
    if (isKind(object, CRD) && spec?.conversion?.strategy === "Webhook")
      return [`the conversion webhook of ${name} was not called`];
    if (object.kind === "APIService" && spec?.service)
      return [`the aggregated API ${name} was not called`];
    if (provisioner && ![LOCAL_PROVISIONER, NO_PROVISIONER].includes(provisioner))
      return [`the provisioner ${provisioner} is assumed to create volumes`];
    return [];
  });
}
