// Objects as manifests have them: YAML or JSON of any kind, into the cluster by
// server-side apply.
import type { CustomResourceDefinition } from "../api/gen/apiextensions/v1.ts";
import type * as metaV1 from "../api/gen/meta/v1.ts";
import { type KubeObject, parseApiVersion } from "../api/object.ts";
import { isNotFound } from "../api/status.ts";
import { builtin, type Collection } from "./resources.ts";
import type { ApiTransport } from "./transport.ts";
import { hasCondition, waitFor } from "./wait-for.ts";

/** A text of one or more documents, an object, or several. */
export type Manifests = string | object | readonly object[];

export interface ApplyManifestsOptions {
  /** Who owns the fields that are given. */
  fieldManager: string;
  /** Of objects that name none; "default". */
  namespace?: string;
}

/** Texts in programs stand as far to the right as what is around them. */
function dedented(text: string): string {
  const indents = text.match(/^ *(?=\S)/gm)?.map(({ length }) => length) ?? [];
  const indent = Math.min(...indents);
  return indent > 0 && indent < Number.POSITIVE_INFINITY ? text.replace(new RegExp(`^ {${indent}}`, "gm"), "") : text;
}

/** The objects of manifests, with those of Lists by themselves. Throws a TypeError for what is no object of Kubernetes. */
export async function objectsOf(manifests: Manifests): Promise<KubeObject[]> {
  if (typeof manifests !== "string") return objectsIn(manifests);
  // Objects alone need no parser.
  const { parseDocuments } = await import("../api/config/documents.ts");
  return parseDocuments(dedented(manifests), { allowDuplicates: true, isExact: true }).flatMap(objectsIn);
}

/** Errors go to logs, so they quote no values: a manifest may be a Secret. */
function objectsIn(manifests: unknown): KubeObject[] {
  if (Array.isArray(manifests)) return manifests.flatMap(objectsIn);
  if (typeof manifests !== "object" || manifests === null)
    throw new TypeError(`a manifest is not an object: it is ${manifests === null ? "null" : `a ${typeof manifests}`}`);
  const object = manifests as KubeObject & { items?: object[] };
  if (object.kind?.endsWith("List") && Array.isArray(object.items)) return objectsIn(object.items);
  for (const field of ["apiVersion", "kind", "metadata"] as const)
    if (!object[field])
      throw new TypeError(`a manifest has no ${field}: its fields are ${JSON.stringify(Object.keys(object)).slice(0, 200)}`);
  if (!object.metadata.name) throw new TypeError(`a ${object.kind} has no metadata.name, which apply needs`);
  return [object];
}

/**
 * Makes objects as given, or changes what is given of them, one after the other.
 * The kinds that a CustomResourceDefinition among them defines can be used by those behind it.
 * @throws TypeError for what is no manifest, and StatusError where the server refuses
 */
export async function applyManifests(transport: ApiTransport, manifests: Manifests, options: ApplyManifestsOptions): Promise<KubeObject[]> {
  const { fieldManager, namespace: home = "default" } = options;
  const applied: KubeObject[] = [];
  for (const object of await objectsOf(manifests)) {
    const of = await collectionOf(transport, object);
    const namespace = of.namespaced ? (object.metadata.namespace ?? home) : undefined;
    const metadata = namespace ? { ...object.metadata, namespace } : object.metadata;
    const target = { group: of.group, version: of.version, resource: of.resource, namespace, name: object.metadata.name! };
    applied.push(await transport.patch(target, "apply", { ...object, metadata }, { fieldManager, force: true }));
    if (of.group === "apiextensions.k8s.io") await established(transport, object.metadata.name!);
  }
  return applied;
}

/** Where the objects of a manifest's kind are, as discovery tells it. */
async function collectionOf(transport: ApiTransport, { apiVersion = "", kind = "" }: KubeObject): Promise<Collection> {
  const gv = parseApiVersion(apiVersion);
  const path = gv.group ? `/apis/${gv.group}/${gv.version}` : `/api/${gv.version}`;
  const none = new TypeError(`the cluster has no kind ${JSON.stringify(kind)} in ${JSON.stringify(apiVersion)}`);
  const list = await transport.raw(path).catch((error: unknown) => {
    throw isNotFound(error) ? none : error;
  });
  const found = (list as metaV1.APIResourceList).resources.find((r) => r.kind === kind && !r.name.includes("/"));
  if (!found) throw none;
  return { ...gv, resource: found.name, kind, namespaced: found.namespaced };
}

const established = (transport: ApiTransport, name: string): Promise<CustomResourceDefinition> =>
  waitFor(transport, builtin("apiextensions.k8s.io/v1/CustomResourceDefinition"), name, hasCondition("Established"));
