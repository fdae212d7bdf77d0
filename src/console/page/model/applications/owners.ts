// Groups pods by the workload that a user would edit.
import type * as core from "../../../../api/gen/core/v1.ts";
import { type KubeObject, parseApiVersion } from "../../../../api/object.ts";
import {
  controllerOf,
  objectsOf,
  type Snapshot,
  workloadKinds,
} from "../../../../api/rules/explain/observations.ts";
import { idOf, idOfRef, type ObjectRef, refOf } from "../../../../api/rules/references/objects.ts";

export interface Workload {
  readonly ref: ObjectRef;
  /** A bare pod is its own workload. Undefined if only its pods are known, as with an operator's. */
  readonly object?: KubeObject | undefined;
  /** The latest Job of a CronJob. */
  job?: KubeObject;
  readonly pods: core.Pod[];
}

function controllerRefOf(object: KubeObject): ObjectRef | undefined {
  const owner = controllerOf(object);
  if (!owner) return undefined;
  const { group } = parseApiVersion(owner.apiVersion);
  return { group, kind: owner.kind, namespace: object.metadata.namespace, name: owner.name };
}

/** A ReplicaSet's name reveals its Deployment, also before the ReplicaSet has been read. */
function ownerOf(pod: core.Pod): ObjectRef | undefined {
  const owner = controllerRefOf(pod);
  const suffix = `-${pod.metadata.labels?.["pod-template-hash"]}`;
  return owner?.kind === "ReplicaSet" && owner.name.endsWith(suffix)
    ? { ...owner, kind: "Deployment", name: owner.name.slice(0, -suffix.length) }
    : owner;
}

const createdAt = (object: KubeObject | undefined): string =>
  object?.metadata.creationTimestamp ?? "";

export function workloadsOf(snapshot: Pick<Snapshot, "objects">): Workload[] {
  const byId = new Map<string, Workload>();
  for (const object of objectsOf(snapshot, ...workloadKinds)) {
    const owner = controllerRefOf(object);
    const cronJob = owner?.kind === "CronJob" ? byId.get(idOfRef(owner)) : undefined;
    if (cronJob && createdAt(object) >= createdAt(cronJob.job)) cronJob.job = object;
    byId.set(idOf(object), cronJob ?? { ref: refOf(object), object, pods: [] });
  }
  for (const pod of objectsOf<core.Pod>(snapshot, "/Pod")) {
    const owner = ownerOf(pod);
    const ref = owner ?? refOf(pod);
    const workload = byId.get(idOfRef(ref)) ?? { ref, object: owner ? undefined : pod, pods: [] };
    workload.pods.push(pod);
    byId.set(idOfRef(ref), workload);
  }
  return [...new Set(byId.values())];
}
