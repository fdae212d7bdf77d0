// Edits the objects of a restored or cloned cluster so that it cannot harm its original, which may
// still run.

import { parseJson } from "../api/codec/exact.ts";
import type * as core from "../api/gen/core/v1.ts";
import { MACHINE_ADDRESS_ANNOTATION, MACHINE_LABEL } from "../api/rules/node-join.ts";
import { volumeAnnotations } from "../api/rules/volumes.ts";
import { relativeKeyOf, type StoredObject } from "../cluster/model/stored-object.ts";
import { stringifyJson } from "../platform/bigint-json.ts";
import { Buffer } from "../platform/buffer.ts";
import { LOCAL_PATH_ROOT } from "../provisioner/volume-types.ts";
import { jsonOf } from "./renumber.ts";

const SNAPSHOT_CONTENT = /^(group)?snapshot\.storage\.k8s\.io\/volume(group)?snapshotcontents\//;

interface SnapshotContent {
  spec: { deletionPolicy: string };
}

/** Undefined for an object that is encrypted, or that the source cluster cannot decode either. */
export function decodeStoredObject<T>({ value }: StoredObject): T | undefined {
  try {
    return parseJson(jsonOf("", value)) as T;
  } catch {
    return undefined;
  }
}

/**
 * Applies `change` to the decoded object. If `change` returns undefined, the object is left as it
 * is.
 */
export function editStoredObject<T>(
  object: StoredObject,
  change: (stored: T) => T | undefined,
): StoredObject {
  try {
    const changed = change(parseJson(jsonOf("", object.value)) as T);
    return changed ? { ...object, value: Buffer.from(stringifyJson(changed)) } : object;
  } catch {
    // The source cluster cannot decode this object either.
    return object;
  }
}

/** Sets the Retain policy, except on the volumes of `provisioners`. */
export function retainedVolume(
  volume: core.PersistentVolume,
  provisioners: readonly string[],
): core.PersistentVolume | undefined {
  // local-path-config may name a directory that is not copied, such as a mount of the machine.
  const isElsewhere = volume.spec.hostPath?.path.startsWith(`${LOCAL_PATH_ROOT}/`) === false;
  const isOwn =
    !isElsewhere &&
    provisioners.includes(volume.metadata.annotations?.[volumeAnnotations.provisionedBy] ?? "");
  if (isOwn || volume.spec.persistentVolumeReclaimPolicy === "Retain") return undefined;
  return { ...volume, spec: { ...volume.spec, persistentVolumeReclaimPolicy: "Retain" } };
}

const retainedSnapshot = (content: SnapshotContent): SnapshotContent | undefined =>
  content.spec.deletionPolicy === "Retain"
    ? undefined
    : { ...content, spec: { ...content.spec, deletionPolicy: "Retain" } };

export const refersToStorage = (path: string): boolean =>
  path.startsWith("persistentvolumes/") || SNAPSHOT_CONTENT.test(path);

function withoutAddresses(node: core.Node): core.Node | undefined {
  const { [MACHINE_ADDRESS_ANNOTATION]: address, ...annotations } = node.metadata.annotations ?? {};
  if (address === undefined) return undefined;
  const { [MACHINE_LABEL]: _, ...labels } = node.metadata.labels ?? {};
  const unknown = {
    status: "Unknown",
    reason: "NodeStatusUnknown",
    message: "Its machine has not connected to this copy of the cluster.",
  } as const;
  const conditions = node.status?.conditions?.map((condition) =>
    condition.type === "Ready" ? { ...condition, ...unknown } : condition,
  );
  return {
    ...node,
    metadata: { ...node.metadata, labels, annotations },
    status: { ...node.status, conditions, addresses: undefined },
  };
}

/**
 * Retains the volumes and snapshots outside the data directory, which the original still uses.
 * The Nodes of other machines lose their addresses until their kubelets connect to the copy, or its
 * `kubectl exec` and pod traffic would reach the original's containers.
 */
export function detached(
  object: StoredObject,
  prefix: string,
  ownNode: string,
  provisioners: readonly string[],
): StoredObject {
  const path = relativeKeyOf(object, prefix);
  if (SNAPSHOT_CONTENT.test(path)) return editStoredObject(object, retainedSnapshot);
  if (refersToStorage(path))
    return editStoredObject<core.PersistentVolume>(object, (pv) =>
      retainedVolume(pv, provisioners),
    );
  const isOtherNode = path.startsWith("minions/") && path !== `minions/${ownNode}`;
  return isOtherNode ? editStoredObject(object, withoutAddresses) : object;
}
