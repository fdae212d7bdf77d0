// Stores one manifest. Its dry run and its write are the same request.
import { deepEqual } from "../../../api/equal.ts";
import type { KubeObject } from "../../../api/object.ts";
import { type Kind, pathOf } from "../model/kind.ts";
import type { Manifest } from "../model/manifests.ts";
import { differences, mergePatch } from "../model/merge.ts";
import { overlay } from "../model/overlay.ts";
import { type ApiError, getJson } from "./api.ts";
import { objectOf, textQuery } from "./edit.ts";
import { refuseChanges, write } from "./write.ts";

export interface Target {
  manifest: Manifest;
  /** In the manifest's version. */
  kind: Kind;
  namespace: string | undefined;
}

/** Undefined for a new object, and for one that the user may create but not read. */
export async function readObject(target: Target): Promise<KubeObject | undefined> {
  const { kind, namespace, manifest } = target;
  if (!manifest.name) return undefined;
  return getJson<KubeObject>(pathOf(kind, namespace, manifest.name)).catch((error: ApiError) =>
    error.code === 404 || error.code === 403 ? undefined : Promise.reject(error),
  );
}

/** What an existing object is to become. */
export const overlayOf = ({ kind, manifest }: Target, live: KubeObject) =>
  overlay(live, objectOf(kind, manifest, live));

export interface Written {
  before?: KubeObject | undefined;
  after: KubeObject;
}

/**
 * Creates the object, or patches the one that was reviewed. These are the verbs of `kubectl apply`.
 * Throws if that would now overwrite anything that the review did not show.
 */
export async function storeObject(
  target: Target,
  reviewed: KubeObject | undefined,
  dryRun: boolean,
): Promise<Written> {
  const { kind, namespace, manifest } = target;
  const suffix = textQuery(dryRun);
  if (!reviewed) {
    const body = () => objectOf(kind, manifest);
    return { after: await write({ method: "POST", path: pathOf(kind, namespace), suffix, body }) };
  }
  const shown = new Map(differences(reviewed, overlayOf(target, reviewed).object));
  let before = reviewed;
  const after = await write({
    method: "PATCH",
    path: pathOf(kind, namespace, manifest.name),
    suffix,
    type: "application/merge-patch+json",
    reviewed,
    body(current) {
      const { object } = overlayOf(target, current);
      const unseen = differences(current, object).filter(
        ([field, values]) => !deepEqual(shown.get(field), values),
      );
      if (!dryRun) refuseChanges(unseen.map(([field]) => field));
      before = current;
      // The resourceVersion is a difference from this copy, and so becomes the precondition.
      const unversioned = { ...current, metadata: { ...current.metadata, resourceVersion: "" } };
      return mergePatch(unversioned, object);
    },
  });
  return { before, after };
}
