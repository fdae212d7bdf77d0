// Builds a Job's pods.
import type * as batchV1 from "../../api/gen/batch/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { jobs } from "../../client/resources.ts";
import { podFromTemplate } from "../framework/pods.ts";
import { INDEX_KEY } from "./indexes.ts";

/** The finalizer that keeps a pod until the Job has counted it. */
export const TRACKING_FINALIZER = "batch.kubernetes.io/job-tracking";

/** The API server truncates generateName to this length, which must not cut off the index. */
const MAX_GENERATED_NAME_LENGTH = 58;

/** @param annotations Extra annotations for the pod. They are applied only if `index` is set. */
export function newPod(
  job: batchV1.Job,
  index?: number,
  annotations: Record<string, string> = {},
): coreV1.Pod {
  const pod = podFromTemplate(jobs, job, job.spec.template);
  const finalizers = [...new Set([...(pod.metadata.finalizers ?? []), TRACKING_FINALIZER])];
  if (index === undefined) return { ...pod, metadata: { ...pod.metadata, finalizers } };
  const field = { fieldRef: { fieldPath: `metadata.labels['${INDEX_KEY}']` } };
  const withIndex = (c: coreV1.Container): coreV1.Container =>
    c.env?.some((e) => e.name === "JOB_COMPLETION_INDEX")
      ? c
      : { ...c, env: [...(c.env ?? []), { name: "JOB_COMPLETION_INDEX", valueFrom: field }] };
  const name = job.metadata.name ?? "";
  const suffix = `-${index}-`;
  return {
    ...pod,
    metadata: {
      ...pod.metadata,
      finalizers,
      generateName: `${name.slice(0, MAX_GENERATED_NAME_LENGTH - suffix.length)}${suffix}`,
      annotations: { ...pod.metadata.annotations, ...annotations, [INDEX_KEY]: String(index) },
      labels: { ...pod.metadata.labels, [INDEX_KEY]: String(index) },
    },
    spec: {
      ...pod.spec,
      hostname: `${name}-${index}`,
      containers: pod.spec.containers.map(withIndex),
      ...(pod.spec.initContainers
        ? { initContainers: pod.spec.initContainers.map(withIndex) }
        : {}),
    },
  };
}
