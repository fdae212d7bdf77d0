// An object of the input, and where it came from.
import type * as core from "../../api/gen/core/v1.ts";
import { fieldAt, type KubeObject, parseApiVersion } from "../../api/object.ts";

/** The text of one YAML or JSON document, for finding the line of a field. */
export interface SourceDocument {
  readonly text: string;
  /** The line of the file at which the text begins, from 1. */
  readonly line: number;
  /** The object's path in the document, if that is a List. */
  readonly path: readonly (string | number)[];
}

export interface Manifest {
  readonly object: KubeObject;
  readonly file: string;
  /** Absent if the object was rendered from a template. */
  readonly document?: SourceDocument | undefined;
}

/** Identifies an object in all versions of its API. */
export interface ObjectRef {
  readonly group: string;
  readonly kind: string;
  readonly namespace?: string | undefined;
  readonly name: string;
}

/** A kind that a cluster serves. */
export interface ServedKind {
  readonly group: string;
  readonly version: string;
  readonly kind: string;
  readonly resource: string;
  readonly namespaced: boolean;
}

/** The input cannot be read, or a program that it needs is missing. */
export class InputError extends Error {
  override name = "InputError";
}

export const groupOf = ({ apiVersion = "" }: KubeObject): string =>
  parseApiVersion(apiVersion).group;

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

/** Whether an object has this kind: "apps/Deployment", or "/Pod" in the core group. */
export const isKind = (object: KubeObject, groupKind: string): boolean =>
  `${groupOf(object)}/${object.kind}` === groupKind;

export const CRD = "apiextensions.k8s.io/CustomResourceDefinition";

export const isHelmHook = ({ metadata }: KubeObject): boolean =>
  metadata.annotations?.["helm.sh/hook"] !== undefined;

const templatePaths: Readonly<Record<string, string>> = {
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
  const path = templatePaths[`${groupOf(object)}/${object.kind}`];
  const template = isKind(object, "/Pod") ? object : path && fieldAt(object, path);
  const { metadata, spec } = (template || {}) as Partial<core.Pod>;
  return spec && { metadata: { ...metadata, namespace: object.metadata.namespace }, spec };
}
