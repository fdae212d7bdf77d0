// Applies YAML or JSON manifests of any kind with server-side apply.
import type { CustomResourceDefinition } from "../api/gen/apiextensions/v1.ts";
import type * as metaV1 from "../api/gen/meta/v1.ts";
import { type KubeObject, parseApiVersion } from "../api/object.ts";
import { isNotFound } from "../api/status.ts";
import { pollUntil } from "../platform/time/wait.ts";
import type { Stored } from "./object-types.ts";
import { builtin, type Collection } from "./resources.ts";
import type { ApiTransport } from "./transport.ts";
import { hasCondition, waitFor } from "./wait-for.ts";

/** Text with one or more documents, an object, or an array of objects. */
export type Manifests = string | object | readonly object[];

export interface ApplyManifestsOptions {
  fieldManager: string;
  /** For objects without a namespace. Default "default". */
  namespace?: string;
  dryRun?: boolean | undefined;
  /** Default true. */
  force?: boolean | undefined;
}

/** Removes the common indentation, which template literals usually have. */
function dedented(text: string): string {
  const indents = text.match(/^ *(?=\S)/gm)?.map(({ length }) => length) ?? [];
  const indent = indents.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY);
  return indent > 0 && indent < Number.POSITIVE_INFINITY
    ? text.replace(new RegExp(`^ {${indent}}`, "gm"), "")
    : text;
}

/**
 * Parses manifests and flattens Lists. Throws a TypeError for anything but Kubernetes objects.
 * @param onDuplicate receives the path of each repeated key, whose last value applies, as in kubectl
 */
export async function parseManifests(
  manifests: Manifests,
  onDuplicate?: (path: string) => void,
): Promise<KubeObject[]> {
  if (ArrayBuffer.isView(manifests))
    return parseManifests(new TextDecoder().decode(manifests as Uint8Array), onDuplicate);
  if (typeof manifests !== "string") return objectsIn(manifests);
  // The YAML parser is loaded only for text.
  const { parseManifestDocuments } = await import("../api/config/documents.ts");
  const options = { allowDuplicates: true, onDuplicate };
  return parseManifestDocuments(dedented(manifests), options).flatMap(objectsIn);
}

/**
 * Validates and flattens parsed manifests. Error messages omit field values, because they are
 * logged and a manifest may be a Secret.
 */
function objectsIn(manifests: unknown): KubeObject[] {
  if (Array.isArray(manifests)) return manifests.flatMap(objectsIn);
  if (typeof manifests !== "object" || manifests === null)
    throw new TypeError(
      `a manifest is not an object: it is ${manifests === null ? "null" : `a ${typeof manifests}`}`,
    );
  const object = manifests as KubeObject & { items?: object[] };
  if (object.kind?.endsWith("List") && Array.isArray(object.items)) {
    // In the API server's own lists, such as a PodList, the items have no kind.
    const type = { apiVersion: object.apiVersion, kind: object.kind.slice(0, -"List".length) };
    return objectsIn(object.items.map((item) => (type.kind ? { ...type, ...item } : item)));
  }
  for (const field of ["apiVersion", "kind", "metadata"] as const)
    if (!object[field])
      throw new TypeError(
        `a manifest has no ${field}: its fields are ${JSON.stringify(Object.keys(object)).slice(0, 200)}`,
      );
  if (!object.metadata.name)
    throw new TypeError(`a ${object.kind} has no metadata.name, which apply needs`);
  return [object];
}

/**
 * Drops the metadata that `kubectl get -o yaml` saves and only the API server sets. An apply would
 * take it for a precondition, or refuse it.
 */
export function withoutServerMetadata(object: KubeObject): KubeObject {
  const {
    uid,
    resourceVersion,
    generation,
    managedFields,
    creationTimestamp,
    deletionTimestamp,
    deletionGracePeriodSeconds,
    selfLink,
    ...metadata
  } = object.metadata;
  return { ...object, metadata };
}

/**
 * Applies the objects in order. It waits for each CRD to be established, so that later objects can
 * use it.
 * @throws TypeError for an invalid manifest, and StatusError if the server rejects one
 */
export async function applyManifests(
  transport: ApiTransport,
  manifests: Manifests,
  options: ApplyManifestsOptions,
): Promise<Stored<KubeObject>[]> {
  const { fieldManager, namespace: defaultNamespace = "default", dryRun, force = true } = options;
  const applied: Stored<KubeObject>[] = [];
  for (const object of await parseManifests(manifests)) {
    const of = await collectionOf(transport, object);
    const namespace = of.namespaced ? object.metadata.namespace || defaultNamespace : undefined;
    const metadata = namespace ? { ...object.metadata, namespace } : object.metadata;
    const target = {
      group: of.group,
      version: of.version,
      resource: of.resource,
      namespace,
      name: object.metadata.name!,
    };
    applied.push(
      await transport.patch(
        target,
        "apply",
        { ...object, metadata },
        { fieldManager, force, dryRun },
      ),
    );
    if (of.group === "apiextensions.k8s.io" && !dryRun)
      await waitUntilEstablished(transport, object.metadata.name!);
  }
  return applied;
}

export class UnknownKindError extends TypeError {}

/** Resolves a manifest's kind through discovery. */
async function collectionOf(
  transport: ApiTransport,
  { apiVersion = "", kind = "" }: KubeObject,
): Promise<Collection> {
  const gv = parseApiVersion(apiVersion);
  const path = gv.group ? `/apis/${gv.group}/${gv.version}` : `/api/${gv.version}`;
  const unknownKind = new UnknownKindError(
    `the cluster has no kind ${JSON.stringify(kind)} in ${JSON.stringify(apiVersion)}`,
  );
  const list = await transport.raw(path).catch((error: unknown) => {
    throw isNotFound(error) ? unknownKind : error;
  });
  if (typeof list === "string")
    throw new Error(
      `${path} is not the API server's discovery: a proxy must forward /api and /apis`,
    );
  const found = (list as metaV1.APIResourceList).resources.find(
    (r) => r.kind === kind && !r.name.includes("/"),
  );
  if (!found) throw unknownKind;
  return { ...gv, resource: found.name, kind, namespaced: found.namespaced };
}

async function waitUntilEstablished(transport: ApiTransport, name: string): Promise<void> {
  const definitions = builtin("apiextensions.k8s.io/v1/CustomResourceDefinition");
  const { spec } = await waitFor<CustomResourceDefinition>(
    transport,
    definitions,
    name,
    hasCondition("Established"),
  );
  // Upstream's discovery follows a moment later.
  for (const version of spec.versions.filter(({ served }) => served)) {
    const sample = {
      apiVersion: `${spec.group}/${version.name}`,
      kind: spec.names.kind,
      metadata: {},
    };
    const isDiscovered = (): Promise<boolean> =>
      collectionOf(transport, sample).then(Boolean, () => false);
    await pollUntil(isDiscovered, { interval: 50, timeout: 5000 });
  }
}
