// Decides which of a namespace's saved objects are created again, in which order and in which form.

import { isComposite } from "../../api/equal.ts";
import type * as batch from "../../api/gen/batch/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { fieldAt, type KubeObject } from "../../api/object.ts";
import { isTerminal } from "../../api/rules/pods.ts";
import { groupKindOf } from "../../api/rules/references/objects.ts";
import { volumeAnnotations } from "../../api/rules/volumes.ts";
import { withoutToken } from "../clone/identity.ts";
import type { LiveObjects } from "./live.ts";

/** An object has this label from its creation until it has its status and its owners. */
export const UNFINISHED_LABEL = "kubun.dev/restoring";

export const isUnfinished = ({ metadata }: KubeObject): boolean =>
  metadata.labels?.[UNFINISHED_LABEL] !== undefined;

export const isClaim = (object: KubeObject): object is core.PersistentVolumeClaim =>
  groupKindOf(object) === "/PersistentVolumeClaim";

export const definitionOf = (
  object: KubeObject,
  definitions: readonly KubeObject[],
): KubeObject | undefined =>
  definitions.find(
    (each) =>
      `${fieldAt(each, "spec.group")}/${fieldAt(each, "spec.names.kind")}` === groupKindOf(object),
  );

const LAST = Number.MAX_SAFE_INTEGER;

/** Other kinds have rank 1, so that pods find their configuration and policies in place. */
const ranks: Readonly<Record<string, number>> = {
  "apiextensions.k8s.io/CustomResourceDefinition": -1,
  "/LimitRange": 0,
  "/ServiceAccount": 0,
  "/Pod": 2,
  "/ReplicationController": 3,
  "apps/ReplicaSet": 3,
  "batch/Job": 3,
  "apps/DaemonSet": 4,
  "apps/Deployment": 4,
  "apps/StatefulSet": 4,
  "batch/CronJob": 4,
  // It admits nothing until its controller has counted the namespace's objects.
  "/ResourceQuota": LAST,
};

const podControllers = /^(ReplicationController|ReplicaSet|DaemonSet|StatefulSet|Job|Node)$/;
const sliceControllers = /^endpointslice(mirroring)?-controller\.k8s\.io$/;

const controllerOf = ({ metadata }: KubeObject) =>
  metadata.ownerReferences?.find(({ controller }) => controller);

/** Whether the owner of a missing revision or run exists, and so had its reasons to delete it. */
export async function wasRetired(object: KubeObject, live: LiveObjects): Promise<boolean> {
  const kinds = /^(\/Pod|apps\/(ReplicaSet|ControllerRevision)|batch\/Job)$/;
  const reference = kinds.test(groupKindOf(object)) ? controllerOf(object) : undefined;
  const owner = reference && (await live.find(reference));
  return owner !== undefined && !isUnfinished(owner);
}

/** Whether the cluster makes the object again by itself, or it must not come back. */
function isLeftOut(object: KubeObject, selecting: ReadonlySet<string | undefined>): boolean {
  const { name, labels, deletionTimestamp } = object.metadata;
  if (deletionTimestamp) return true;
  switch (groupKindOf(object)) {
    case "/Pod": {
      const { kind = "", apiVersion = "" } = controllerOf(object) ?? {};
      const isReplaced = podControllers.test(kind) && !apiVersion.includes(".");
      return isReplaced || isTerminal(object as core.Pod);
    }
    case "/ConfigMap":
      return name === "kube-root-ca.crt";
    case "/Endpoints":
      return selecting.has(name);
    case "discovery.k8s.io/EndpointSlice":
      return sliceControllers.test(labels?.["endpointslice.kubernetes.io/managed-by"] ?? "");
    default:
      return false;
  }
}

/**
 * Returns the objects to create, in groups of which each must exist before the next. What an object
 * owns comes before it, so that its controller does not make a new password or revision instead.
 */
export function inCreationOrder(objects: readonly KubeObject[]): KubeObject[][] {
  const selecting = new Set(
    objects
      .filter((each) => groupKindOf(each) === "/Service" && (each as core.Service).spec?.selector)
      .map(({ metadata }) => metadata.name),
  );
  const byUid = new Map(objects.map((object) => [object.metadata.uid, object]));
  const ownersOf = ({ metadata }: KubeObject): KubeObject[] =>
    (metadata.ownerReferences ?? []).flatMap(({ uid }) => byUid.get(uid) ?? []);
  const isKept = (object: KubeObject): boolean => !isLeftOut(object, selecting);
  const kept = objects.filter(
    (object) => isKept(object) && (ownersOf(object).length === 0 || ownersOf(object).some(isKept)),
  );
  const rankOf = new Map(kept.map((object) => [object, ranks[groupKindOf(object)] ?? 1]));
  const raiseOwners = (object: KubeObject, visited: readonly KubeObject[]): void => {
    for (const owner of ownersOf(object)) {
      if (visited.includes(owner) || !(rankOf.get(owner)! <= rankOf.get(object)!)) continue;
      rankOf.set(owner, rankOf.get(object)! + 1);
      raiseOwners(owner, [...visited, owner]);
    }
  };
  for (const object of kept) if (rankOf.get(object) !== LAST) raiseOwners(object, [object]);
  const groups = Map.groupBy(kept, (object) => rankOf.get(object)!);
  return [...groups].sort(([a], [b]) => a - b).map(([, group]) => group);
}

type Strings = Readonly<Record<string, string>> | undefined;

const without = (map: Strings, keys: readonly string[]): Strings =>
  map && Object.fromEntries(Object.entries(map).filter(([key]) => !keys.includes(key)));

const withoutAnnotations = <T extends KubeObject>(object: T, keys: readonly string[]): T => ({
  ...object,
  metadata: { ...object.metadata, annotations: without(object.metadata.annotations, keys) },
});

/** A Job starts no pod before it has its status. Its selector has its former UID. */
function suspendedJob({ metadata, spec, ...job }: batch.Job): batch.Job {
  if (spec.manualSelector) return { ...job, metadata, spec: { ...spec, suspend: true } };
  const withoutUid = (labels: Strings): Strings =>
    without(labels, ["controller-uid", "batch.kubernetes.io/controller-uid"]);
  const { metadata: pod } = spec.template;
  const template = { ...spec.template, metadata: { ...pod, labels: withoutUid(pod?.labels) } };
  return {
    ...job,
    metadata: { ...metadata, labels: withoutUid(metadata.labels) },
    spec: { ...spec, selector: undefined, suspend: true, template },
  };
}

/** The scheduler's choice has no field manager. */
function unscheduledPod(pod: core.Pod): core.Pod {
  const isChosen = JSON.stringify(pod.metadata.managedFields ?? []).includes('"f:nodeName"');
  const nodeName = isChosen ? pod.spec.nodeName : undefined;
  return { ...pod, spec: { ...pod.spec, nodeName, ephemeralContainers: undefined } };
}

const { bindCompleted, boundByController, selectedNode } = volumeAnnotations;

const adaptations: Readonly<Record<string, (object: never) => KubeObject>> = {
  "batch/Job": suspendedJob,
  "/Pod": unscheduledPod,
  "/PersistentVolumeClaim": (claim: KubeObject) =>
    withoutAnnotations(claim, [bindCompleted, boundByController, selectedNode]),
  "/Secret": (secret: core.Secret) =>
    withoutAnnotations(withoutToken(secret) ?? secret, ["kubernetes.io/service-account.uid"]),
};

/** Without what the API server assigns, and without owners, whose UIDs are not known yet. */
export function forCreation(saved: KubeObject): KubeObject {
  const { metadata, ...rest } = adaptations[groupKindOf(saved)]?.(saved as never) ?? saved;
  const { name, generateName, namespace, annotations, finalizers } = metadata;
  const labels = { [UNFINISHED_LABEL]: "true", ...metadata.labels };
  return { ...rest, metadata: { name, generateName, namespace, labels, annotations, finalizers } };
}

/** The forms to try in turn, because others may have taken a Service's addresses and ports. */
export function formsOf(object: KubeObject): KubeObject[] {
  if (groupKindOf(object) !== "/Service") return [object];
  const { spec } = object as core.Service;
  const addresses =
    spec.clusterIP === "None" ? {} : { clusterIP: undefined, clusterIPs: undefined };
  const ports = {
    healthCheckNodePort: undefined,
    ports: spec.ports?.map((port) => ({ ...port, nodePort: undefined })),
  };
  return [{}, addresses, ports, { ...addresses, ...ports }].map((change) => ({
    ...object,
    spec: { ...spec, ...change },
  }));
}

/** The paths of the values that only `saved` has. The API may leave out empty ones. */
export function lostFields(saved: unknown, live: unknown, path = ""): string[] {
  if (!isComposite(saved)) return saved && live === undefined ? [path] : [];
  const fields = isComposite(live) ? live : {};
  return Object.keys(saved).flatMap((key) => lostFields(saved[key], fields[key], `${path}.${key}`));
}

function jobStatus({ status = {} }: batch.Job): batch.JobStatus {
  const { uncountedTerminatedPods: uncounted, completedIndexes, failedIndexes } = status;
  const conditions = status.conditions?.filter(({ type }) => type !== "Suspended");
  const counts = {
    succeeded: (status.succeeded ?? 0) + (uncounted?.succeeded?.length ?? 0),
    failed: (status.failed ?? 0) + (uncounted?.failed?.length ?? 0),
    completedIndexes,
    failedIndexes,
  };
  const { startTime, completionTime } = status;
  return conditions?.length ? { ...counts, conditions, startTime, completionTime } : counts;
}

/**
 * The status to give an unfinished object. Built-in controllers observe theirs again, except a Job's
 * record of what has run. A CronJob that knew its last run would catch up on one that may have run.
 */
export function statusFor(
  saved: KubeObject,
  live: KubeObject,
  isCustom: boolean,
): object | undefined {
  if (groupKindOf(saved) === "batch/Job") return jobStatus(saved as batch.Job);
  const { status } = saved as { status?: { observedGeneration?: number } };
  if (!isCustom || !status) return undefined;
  if (status.observedGeneration === undefined) return status;
  const isCurrent = status.observedGeneration === saved.metadata.generation;
  return { ...status, observedGeneration: isCurrent ? live.metadata.generation : 0 };
}

/**
 * The merge patch that completes an object. With its field managers back, the next apply has no
 * conflicts.
 */
export function finishingPatch(
  saved: KubeObject,
  ownerReferences: KubeObject["metadata"]["ownerReferences"],
): object {
  const { managedFields } = saved.metadata;
  const metadata = { labels: { [UNFINISHED_LABEL]: null }, ownerReferences, managedFields };
  const isJob = groupKindOf(saved) === "batch/Job";
  return {
    metadata,
    ...(isJob && { spec: { suspend: (saved as batch.Job).spec.suspend ?? false } }),
  };
}
