// Looks up the kinds of the input among those that a cluster serves.
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import builtinKinds from "../../api/gen/kinds.json" with { type: "json" };
import { apiVersion, type KubeObject, nameOfKind } from "../../api/object.ts";
import { CRD, groupOf, isKind, type Manifest, type ServedKind } from "../model/manifest.ts";

const builtinGroups = new Set(builtinKinds.map(({ group }) => group));

/** Whether no CRD can have this group. That of a CRD has a dot, and no slash. */
export const isBuiltinGroup = (group: string): boolean =>
  !group.includes(".") || group.includes("/") || builtinGroups.has(group);

/** Whether no CRD can add this object's kind. */
export const isBuiltin = (object: KubeObject): boolean => isBuiltinGroup(groupOf(object));

/** The custom resources that ordinary applications bring, and that lead to no pods or Services. */
const PASSIVE_KIND =
  /^((Service|Pod)Monitor|PrometheusRule|Certificate|Issuer|\w*Route|VerticalPodAutoscaler|(External|Sealed)Secret)$/;

/** Whether an object shows that an operator may create pods and Services that the input lacks. */
export const mayCreatePods = (object: KubeObject): boolean =>
  isKind(object, CRD) || (!isBuiltin(object) && !PASSIVE_KIND.test(object.kind!));

export class Kinds {
  readonly #byKind = new Map<string, ServedKind>();
  readonly #byResource = new Map<string, ServedKind>();
  readonly #byGroupKind = new Map<string, ServedKind>();

  constructor(kinds: readonly ServedKind[]) {
    for (const kind of kinds) {
      this.#byKind.set(nameOfKind(kind), kind);
      this.#byResource.set(`${apiVersion(kind)}/${kind.resource}`, kind);
      this.#byGroupKind.set(`${kind.group}/${kind.kind}`, kind);
    }
  }

  of(object: KubeObject): ServedKind | undefined {
    return this.#byKind.get(`${object.apiVersion}/${object.kind}`);
  }

  ofResource(groupVersion: string, resource: string): ServedKind | undefined {
    return this.#byResource.get(`${groupVersion}/${resource}`);
  }

  inAnyVersion(group: string, kind: string): ServedKind | undefined {
    return this.#byGroupKind.get(`${group}/${kind}`);
  }

  builtinGroupKinds(): string[] {
    return [...this.#byGroupKind].flatMap(([name, { group }]) =>
      builtinGroups.has(group) ? name : [],
    );
  }

  /** The values of Helm's `.Capabilities.APIVersions`. */
  apiVersions(): string[] {
    return [...new Set([...this.#byKind.values()].map(apiVersion)), ...this.#byKind.keys()];
  }
}

/** The CRDs among the manifests, by the "group/Kind" that they define. */
export function definedKinds(
  manifests: readonly Manifest[],
): Map<string, CustomResourceDefinition> {
  const crds = manifests
    .filter(({ object }) => isKind(object, CRD))
    .map(({ object }) => object as CustomResourceDefinition);
  return new Map(crds.map((crd) => [`${crd.spec?.group}/${crd.spec?.names?.kind}`, crd]));
}

/** The scope of a kind whose CRD is missing. It must be the one that references expect. */
export const assumedScopeOf = (kind: string): "Cluster" | "Namespaced" =>
  kind === "GatewayClass" ? "Cluster" : "Namespaced";

/** Gives each object the namespace that it will have, and none if it is cluster-scoped. */
export function inNamespaces(
  manifests: readonly Manifest[],
  kinds: Kinds,
  defaultNamespace: string,
): Manifest[] {
  const defined = definedKinds(manifests);
  return manifests.map((manifest) => {
    const { object } = manifest;
    const group = groupOf(object);
    const isNamespaced =
      kinds.inAnyVersion(group, object.kind!)?.namespaced ??
      (defined.get(`${group}/${object.kind}`)?.spec.scope ?? assumedScopeOf(object.kind!)) !==
        "Cluster";
    const { namespace, ...metadata } = object.metadata;
    const placed = isNamespaced
      ? { ...metadata, namespace: namespace || defaultNamespace }
      : metadata;
    return { ...manifest, object: { ...object, metadata: placed } };
  });
}
