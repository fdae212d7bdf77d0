// Makes stand-ins for the objects that the input expects from elsewhere.
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { type KubeObject, parseApiVersion } from "../../api/object.ts";
import { LOCAL_PROVISIONER } from "../../api/rules/local-volumes.ts";
import { referencesOf } from "../../api/rules/references/references.ts";
import { storageClassOf } from "../../api/rules/volumes.ts";
import {
  CRD,
  groupKindOf,
  groupOf,
  idOf,
  idOfRef,
  isKind,
  type Manifest,
  type ObjectRef,
  titleOf,
} from "../model/manifest.ts";
import { listOf } from "../model/problem.ts";
import type { ClusterState } from "../model/state.ts";
import { assumedScopeOf, definedKinds, isBuiltin, type Kinds } from "./kinds.ts";
import { isMisspelling } from "./likeness.ts";

export interface Assumption {
  /** Created unless the cluster has it already. */
  readonly object: KubeObject;
  /** The entry under "Not checked", unless the input brings the object later. */
  readonly note?: string | undefined;
}

const NO_PROVISIONER = "kubernetes.io/no-provisioner";
const ASSUMED_PATH = "/assumed";

const dataOf = (keys: readonly string[], value: string): Record<string, string> =>
  Object.fromEntries(keys.map((key) => [key, value]));

const standIns: Readonly<Record<string, (keys: readonly string[]) => object>> = {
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

export function assumedNote(target: ObjectRef, keys: readonly string[]): string {
  const withKeys = keys.length > 0 ? `, with ${[...new Set(keys)].sort().join(", ")}` : "";
  return `${titleOf(target)} is assumed to exist${withKeys}`;
}

export const isInEveryNamespace = (target: ObjectRef): boolean =>
  ["ServiceAccount default", "ConfigMap kube-root-ca.crt"].includes(titleOf(target));

function assumeObject(target: ObjectRef, keys: readonly string[]): Assumption {
  const { group, kind, namespace, name } = target;
  const object = {
    apiVersion: group ? `${group}/v1` : "v1",
    kind,
    metadata: { name, ...(namespace && { namespace }) },
    ...standIns[kind]!(keys),
  };
  return { object, note: assumedNote(target, keys) };
}

export const assumeNamespace = (name: string): Assumption =>
  assumeObject({ group: "", kind: "Namespace", name }, []);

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
      scope: assumedScopeOf(kind),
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

/** Whether a "group/Kind" is another with a slip, or with a wrong domain. */
function isMistakeFor(groupKind: string, known: string): boolean {
  const withoutDomain = (text: string): string => text.replace(/\.\w+\//, "/");
  const [group = "", kind] = groupKind.split("/");
  // Such as "apps.k8s.io", "core.k8s.io" or "network.k8s.io".
  const isGuessed =
    /^\w+\.(k8s|kubernetes)\.io$/.test(group) &&
    known.endsWith(`/${kind}`) &&
    (known.startsWith("/") || known.startsWith(group.slice(0, 3)));
  // TCPRoute and UDPRoute, or IPv4Pool and IPv6Pool, are both meant.
  const capitalsOf = (text: string): string => text.replace(/.*\/|[a-z]/g, "");
  return (
    isGuessed ||
    withoutDomain(groupKind) === withoutDomain(known) ||
    (isMisspelling(groupKind, known) && capitalsOf(groupKind) === capitalsOf(known))
  );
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
  const known = [...kinds.builtinGroupKinds(), ...defined.keys()];
  const plausible = [...Map.groupBy(missing, groupKindOf)].filter(
    ([groupKind]) => !known.some((each) => isMistakeFor(groupKind, each)),
  );
  return plausible.map(([groupKind, resources]) => {
    const assumption = assumeCrd([...resources, ...(nextByKind.get(groupKind) ?? [])]);
    return { ...assumption, object: definedNext.get(groupKind) ?? assumption.object };
  });
}

/** Whether a PVC gets its name from one of these StatefulSets. */
function isFromClaimTemplate({ kind, name }: ObjectRef, prefixes: ReadonlySet<string>): boolean {
  return kind === "PersistentVolumeClaim" && prefixes.has(name.replace(/-\d+$/, ""));
}

function claimPrefixesOf(object: KubeObject): string[] {
  const { spec } = object as { spec?: { volumeClaimTemplates?: Partial<KubeObject>[] } };
  return Array.isArray(spec?.volumeClaimTemplates)
    ? spec.volumeClaimTemplates.map((claim) => `${claim?.metadata?.name}-${object.metadata.name}`)
    : [];
}

/** The objects that these need to start and do not have, with namespaces first. */
export function assumeObjects(objects: readonly KubeObject[]): Assumption[] {
  const ids = new Set(objects.map(idOf));
  const claimPrefixes = new Set(objects.flatMap(claimPrefixesOf));
  const missing = objects
    .flatMap(referencesOf)
    .filter(
      ({ need, target }) =>
        need === "start" && Object.hasOwn(standIns, target.kind) && !isInEveryNamespace(target),
    )
    .filter(
      ({ target }) => !ids.has(idOfRef(target)) && !isFromClaimTemplate(target, claimPrefixes),
    );
  return [...Map.groupBy(missing, ({ target }) => idOfRef(target)).values()]
    .map((refs) =>
      assumeObject(
        refs[0]!.target,
        refs.flatMap(({ keys }) => keys),
      ),
    )
    .sort((a, b) => Number(b.object.kind === "Namespace") - Number(a.object.kind === "Namespace"));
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

export const unservedApiNote = (api: string, files: readonly string[]): string =>
  `what waits for the API ${api} in ${listOf(files)}`;

/** Names the templates that wait for an API of another project. */
export function unservedApiNotes(
  conditions: readonly { file: string; api: string }[],
  kinds: Kinds,
): string[] {
  const served = new Set(kinds.apiVersions());
  const groupVersionOf = ({ api }: { api: string }): string => api.split("/", 2).join("/");
  const waiting = conditions.filter(
    (each) =>
      !served.has(each.api) && !isBuiltin({ apiVersion: groupVersionOf(each), metadata: {} }),
  );
  return [...Map.groupBy(waiting, groupVersionOf)].map(([api, all]) =>
    unservedApiNote(api, all.map(({ file }) => file).sort()),
  );
}
