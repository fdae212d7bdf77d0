// The identity of an object, and the pod of a workload.
import type * as core from "../../gen/core/v1.ts";
import { fieldAt, type KubeObject, parseApiVersion } from "../../object.ts";

/** Identifies an object in all versions of its API. */
export interface ObjectRef {
  readonly group: string;
  readonly kind: string;
  readonly namespace?: string | undefined;
  readonly name: string;
}

export const groupOf = ({ apiVersion = "" }: KubeObject): string =>
  parseApiVersion(apiVersion).group;

/** "apps/Deployment", or "/Pod" in the core group. */
export const groupKindOf = (object: KubeObject): string => `${groupOf(object)}/${object.kind}`;

export const isKind = (object: KubeObject, groupKind: string): boolean =>
  groupKindOf(object) === groupKind;

export const refOf = (object: KubeObject): ObjectRef => ({
  group: groupOf(object),
  kind: object.kind ?? "",
  namespace: object.metadata.namespace || undefined,
  name: object.metadata.name || object.metadata.generateName || "",
});

export const idOfRef = ({ group, kind, namespace = "", name }: ObjectRef): string =>
  `${group}/${kind}/${namespace}/${name}`;

export const idOf = (object: KubeObject): string => idOfRef(refOf(object));

/** "Deployment web" */
export const titleOf = ({ kind, name }: Pick<ObjectRef, "kind" | "name">): string =>
  `${kind} ${name}`;

/** Where each kind of workload has its pod template. */
export const templatePaths: Readonly<Record<string, string>> = {
  "/ReplicationController": "spec.template",
  "apps/DaemonSet": "spec.template",
  "apps/Deployment": "spec.template",
  "apps/ReplicaSet": "spec.template",
  "apps/StatefulSet": "spec.template",
  "batch/CronJob": "spec.jobTemplate.spec.template",
  "batch/Job": "spec.template",
};

/** The pod that a workload creates, or the pod itself. */
export function podTemplateOf(object: KubeObject): core.Pod | undefined {
  const path = templatePaths[groupKindOf(object)];
  const template = isKind(object, "/Pod") ? object : path && fieldAt(object, path);
  const { metadata, spec } = (template || {}) as Partial<core.Pod>;
  return spec && { metadata: { ...metadata, namespace: object.metadata.namespace }, spec };
}

/** The entries of a ConfigMap or a Secret, in the encoding of their fields. */
export function dataOf(object: KubeObject): Readonly<Record<string, string>> {
  const { data, binaryData, stringData } = object as core.ConfigMap & core.Secret;
  return { ...data, ...binaryData, ...stringData };
}
