// Reads and writes of the API objects that add-ons keep.
import type { KubeObject } from "../../api/object.ts";
import { isAlreadyExists, isNotFound } from "../../api/status.ts";
import type { ApiTransport, Target } from "../../client/transport.ts";

export type NamedTarget = Target & { name: string };
export type Body = KubeObject & Record<string, unknown>;

export interface AddonObject {
  target: NamedTarget;
  object: Body;
}

export const dnsSliceTarget: NamedTarget = {
  group: "discovery.k8s.io",
  version: "v1",
  resource: "endpointslices",
  namespace: "kube-system",
  name: "kube-dns",
};

export const find = (api: ApiTransport, target: NamedTarget): Promise<Body | undefined> =>
  api.get<Body>(target).catch((e: unknown) => {
    if (!isNotFound(e)) throw e;
    return undefined;
  });

/** Reads first, because admission may refuse a create even if the object exists. */
export async function createIfMissing(api: ApiTransport, { target, object }: AddonObject): Promise<void> {
  if (await find(api, target)) return;
  const { name: _, ...collection } = target;
  await api.create(collection, object).catch((e: unknown) => {
    if (!isAlreadyExists(e)) throw e;
  });
}

export const kubeSystem: NamedTarget = { group: "", version: "v1", resource: "namespaces", name: "kube-system" };

/**
 * Runs `work` unless `holder` has the annotation, and then sets it. Objects that a user edits or
 * deletes later are therefore not restored. `work` must be idempotent.
 */
export async function once(api: ApiTransport, holder: NamedTarget, annotation: string, work: () => Promise<unknown>): Promise<void> {
  if ((await api.get(holder)).metadata.annotations?.[annotation] === "true") return;
  await work();
  await api.patch(holder, "merge", { metadata: { annotations: { [annotation]: "true" } } });
}

/** Reverses `once`: if `holder` has the annotation, runs `undo` and then removes the annotation. */
export async function undoOnce(api: ApiTransport, holder: NamedTarget, annotation: string, undo: () => Promise<unknown>): Promise<void> {
  if ((await find(api, holder))?.metadata.annotations?.[annotation] !== "true") return;
  await undo();
  await api.patch(holder, "merge", { metadata: { annotations: { [annotation]: null } } });
}
