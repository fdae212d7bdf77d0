// Owner references, adoption and release: upstream's ControllerRefManager
// (k8s.io/kubernetes/pkg/controller).
import type * as metaV1 from "../../api/gen/meta/v1.ts";
import { apiVersion, type KubeObject } from "../../api/object.ts";
import type { Collection } from "../../client/resources.ts";
import { patch, type Write } from "./write.ts";

export function controllerOf(object: KubeObject): metaV1.OwnerReference | undefined {
  const owners = object.metadata.ownerReferences;
  if (owners) for (const o of owners) if (o.controller) return o;
  return undefined;
}

/** The owner reference that makes `owner` the controller. */
export function controllerReference<T extends KubeObject>(
  collection: Collection<T>,
  owner: T,
): metaV1.OwnerReference {
  return {
    apiVersion: apiVersion(collection),
    kind: collection.kind,
    name: owner.metadata.name ?? "",
    uid: owner.metadata.uid ?? "",
    controller: true,
    blockOwnerDeletion: true,
  };
}

export function isControlledBy(object: KubeObject, owner: KubeObject): boolean {
  return controllerOf(object)?.uid === owner.metadata.uid;
}

/**
 * An informer index by controller UID, with a separate key for orphans. Keys include the namespace,
 * because cross-namespace owner references are invalid.
 */
export const byController = {
  name: "controller",
  values: (o: KubeObject): readonly string[] => [
    `${o.metadata.namespace ?? ""}/${controllerOf(o)?.uid ?? ""}`,
  ],
  ownerKey: (owner: KubeObject) => `${owner.metadata.namespace ?? ""}/${owner.metadata.uid}`,
  orphanKey: (namespace: string | undefined) => `${namespace ?? ""}/`,
};

export interface ClaimResult<T> {
  /** The objects that the owner controls, including those that it is about to adopt. */
  owned: T[];
  adopt: Write[];
  release: Write[];
}

/**
 * Decides which objects the owner keeps, adopts and releases. Adopted objects also get `finalizer`.
 */
export function claimObjects<O extends KubeObject, T extends KubeObject>(
  ownerCollection: Collection<O>,
  owner: O,
  collection: Collection<T>,
  children: Iterable<T>,
  matches: (labels: metaV1.ObjectMeta["labels"], child: T) => boolean,
  finalizer?: string,
): ClaimResult<T> {
  const claimed: ClaimResult<T> = { owned: [], adopt: [], release: [] };
  for (const child of children) {
    const controller = controllerOf(child);
    if (controller) {
      if (controller.uid !== owner.metadata.uid) continue;
      if (matches(child.metadata.labels, child)) claimed.owned.push(child);
      else if (!owner.metadata.deletionTimestamp)
        claimed.release.push(releasePatch(collection, child, owner));
      continue;
    }
    if (
      owner.metadata.deletionTimestamp ||
      child.metadata.deletionTimestamp ||
      !matches(child.metadata.labels, child)
    )
      continue;
    claimed.adopt.push(adoptPatch(ownerCollection, owner, collection, child, finalizer));
    claimed.owned.push(child);
  }
  return claimed;
}

const adoptPatch = <O extends KubeObject, T extends KubeObject>(
  ownerCollection: Collection<O>,
  owner: O,
  collection: Collection<T>,
  child: T,
  finalizer: string | undefined,
): Write =>
  patch(collection, child, "strategic", {
    metadata: {
      ownerReferences: [controllerReference(ownerCollection, owner)],
      uid: child.metadata.uid,
      ...(finalizer ? { finalizers: [finalizer] } : {}),
    },
  });

const releasePatch = <T extends KubeObject>(
  collection: Collection<T>,
  child: T,
  owner: KubeObject,
): Write =>
  patch(collection, child, "strategic", {
    metadata: {
      ownerReferences: [{ $patch: "delete", uid: owner.metadata.uid }],
      uid: child.metadata.uid,
    },
  });
