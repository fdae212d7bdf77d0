// Reads and writes of the API objects that add-ons manage.
import type { KubeObject } from "../../api/object.ts";
import { DEFAULTS_MANAGER } from "../../api/rules/default-objects.ts";
import { ignoreNotFound, isAlreadyExists } from "../../api/status.ts";
import { endpointSlices, namespaces } from "../../client/resources.ts";
import type { ApiTransport, Target, WriteOptions } from "../../client/transport.ts";

export type NamedTarget = Target & { name: string };
export type UnstructuredObject = KubeObject & Record<string, unknown>;

export interface AddonObject {
  target: NamedTarget;
  object: UnstructuredObject;
}

export const dnsSliceTarget: NamedTarget = {
  ...endpointSlices,
  namespace: "kube-system",
  name: "kube-dns",
};

export const getIfExists = (
  api: ApiTransport,
  target: NamedTarget,
): Promise<UnstructuredObject | undefined> =>
  api.get<UnstructuredObject>(target).catch(ignoreNotFound);

/** Reads first, because admission may refuse a create even if the object exists. */
export async function createIfMissing(
  api: ApiTransport,
  { target, object }: AddonObject,
  options?: WriteOptions,
): Promise<void> {
  if (await getIfExists(api, target)) return;
  const { name: _, ...collection } = target;
  await api.create(collection, object, options).catch((e: unknown) => {
    if (!isAlreadyExists(e)) throw e;
  });
}

/**
 * Creates an object that gives way to a user's object of the same name, as long as it is unchanged
 * and unused.
 */
export const createDefault = (api: ApiTransport, object: AddonObject): Promise<void> =>
  createIfMissing(api, object, { fieldManager: DEFAULTS_MANAGER });

export const kubeSystem: NamedTarget = { ...namespaces, name: "kube-system" };

/**
 * Runs `work` unless `markerObject` has the annotation, and then sets it. Objects that a user edits
 * or deletes later are therefore not restored. `work` must be idempotent.
 */
export async function runOnce(
  api: ApiTransport,
  markerObject: NamedTarget,
  annotation: string,
  work: () => Promise<unknown>,
): Promise<void> {
  if ((await api.get(markerObject)).metadata.annotations?.[annotation] === "true") return;
  await work();
  await api.patch(markerObject, "merge", { metadata: { annotations: { [annotation]: "true" } } });
}

/**
 * Reverses `runOnce`: if `markerObject` has the annotation, runs `undo` and then removes the
 * annotation.
 */
export async function undoOnce(
  api: ApiTransport,
  markerObject: NamedTarget,
  annotation: string,
  undo: () => Promise<unknown>,
): Promise<void> {
  if ((await getIfExists(api, markerObject))?.metadata.annotations?.[annotation] !== "true") return;
  await undo();
  await api.patch(markerObject, "merge", { metadata: { annotations: { [annotation]: null } } });
}
