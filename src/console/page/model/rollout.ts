// Computes the revisions for `kubectl rollout history`, and the patches for `rollout undo` and
// `rollout restart`.
import type * as apps from "../../../api/gen/apps/v1.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../api/object.ts";

export interface Patch {
  type: "json" | "merge" | "strategic-merge";
  body: unknown;
}

export interface Revision {
  number: number;
  /** The ReplicaSet or ControllerRevision that records the revision. */
  record: KubeObject;
  template: core.PodTemplateSpec;
  /** The workload's annotations after a rollback, if that replaces them. */
  annotations?: Record<string, string>;
  images: readonly string[];
  changeCause: string | undefined;
  /** The patch that rolls the workload back to this revision. */
  undoPatch: Patch;
}

const REVISION = "deployment.kubernetes.io/revision";
const CHANGE_CAUSE = "kubernetes.io/change-cause";

/** A rollback keeps the Deployment's own values of these annotations. */
const annotationsToSkip = new Set([
  "kubectl.kubernetes.io/last-applied-configuration",
  REVISION,
  "deployment.kubernetes.io/revision-history",
  "deployment.kubernetes.io/desired-replicas",
  "deployment.kubernetes.io/max-replicas",
  "deprecated.deployment.rollback.to",
]);

export const imagesOf = (template: core.PodTemplateSpec | undefined): string[] =>
  template?.spec?.containers?.map(({ image = "" }) => image) ?? [];

export const isControlledBy = ({ metadata }: KubeObject, owner: KubeObject): boolean =>
  metadata.ownerReferences?.some(
    ({ uid, controller }) => controller && uid === owner.metadata.uid,
  ) === true;

function fromReplicaSet(deployment: KubeObject, record: apps.ReplicaSet): Revision {
  const { annotations: recorded = {} } = record.metadata;
  const { metadata, ...rest } = record.spec.template ?? {};
  const { "pod-template-hash": _, ...labels } = metadata?.labels ?? {};
  const template = { ...rest, metadata: { ...metadata, labels } };
  const annotations = Object.fromEntries([
    ...Object.entries(deployment.metadata.annotations ?? {}).filter(([name]) =>
      annotationsToSkip.has(name),
    ),
    ...Object.entries(recorded).filter(([name]) => !annotationsToSkip.has(name)),
  ]);
  const body = [
    { op: "replace", path: "/spec/template", value: template },
    { op: "add", path: "/metadata/annotations", value: annotations },
  ];
  return {
    number: Number(recorded[REVISION]),
    record,
    template,
    annotations,
    images: imagesOf(template),
    changeCause: recorded[CHANGE_CAUSE],
    undoPatch: { type: "json", body },
  };
}

function fromControllerRevision(record: apps.ControllerRevision): Revision {
  const body = record.data as
    | { spec?: { template?: core.PodTemplateSpec & { $patch?: string } } }
    | undefined;
  const { $patch: _, ...template } = body?.spec?.template ?? {};
  const changeCause = record.metadata.annotations?.[CHANGE_CAUSE];
  return {
    number: Number(record.revision),
    record,
    template,
    images: imagesOf(template),
    changeCause,
    undoPatch: { type: "strategic-merge", body },
  };
}

/** Returns a workload's revisions, newest first, so index 0 is the current revision. */
export function revisionsOf(
  workload: KubeObject,
  records: readonly (apps.ReplicaSet | apps.ControllerRevision)[],
): Revision[] {
  return records
    .filter((record) => isControlledBy(record, workload))
    .map((record) =>
      "spec" in record ? fromReplicaSet(workload, record) : fromControllerRevision(record),
    )
    .filter(({ number }) => number > 0)
    .sort((a, b) => b.number - a.number);
}

export const restartPatch = (now: Date): Patch => ({
  type: "strategic-merge",
  body: {
    spec: {
      template: {
        metadata: {
          annotations: {
            "kubectl.kubernetes.io/restartedAt": now.toISOString().replace(/\.\d+/, ""),
          },
        },
      },
    },
  },
});
