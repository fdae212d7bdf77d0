// Stores one manifest. Its dry run and its write are the same request.
import { jsonSerializer } from "../../../api/codec/serializer.ts";
import { deepEqual } from "../../../api/equal.ts";
import type { KubeObject } from "../../../api/object.ts";
import { type Kind, pathOf } from "../model/kind.ts";
import type { Manifest } from "../model/manifests.ts";
import { differences, mergePatch } from "../model/merge.ts";
import { LAST_APPLIED, overlay } from "../model/overlay.ts";
import { withoutStringData } from "../model/secret-text.ts";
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
export function overlayOf({ kind, manifest, namespace }: Target, live: KubeObject) {
  const result = overlay(live, objectOf(kind, manifest, live));
  const recorded = live.metadata.annotations?.[LAST_APPLIED];
  if (!recorded) return result;
  // The next `kubectl apply` removes only the fields that this annotation has.
  const text = objectOf(kind, manifest);
  const { [LAST_APPLIED]: _, ...own } = text.metadata.annotations ?? {};
  const applied = { ...text, metadata: { ...text.metadata, namespace, annotations: own } };
  const record = isRecordOf(applied, recorded) ? recorded : jsonSerializer.encodeObject(applied);
  const { metadata } = result.object;
  const annotations = { ...metadata.annotations, [LAST_APPLIED]: record };
  return { ...result, object: { ...result.object, metadata: { ...metadata, annotations } } };
}

function isRecordOf(object: KubeObject, json: string): boolean {
  try {
    const recorded = withoutStringData(jsonSerializer.decodeObject(json).value as KubeObject);
    const metadata = { ...recorded.metadata, creationTimestamp: undefined };
    return deepEqual({ ...recorded, metadata }, object);
  } catch {
    // Any client may write anything into the annotation.
    return false;
  }
}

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
