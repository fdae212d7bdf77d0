// Whether an object has reached the state that `kubectl rollout status` or `kubectl wait` awaits.
import type * as batch from "../../api/gen/batch/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { condition, isReady } from "../../api/rules/conditions.ts";
import { rolloutShortfall, type Shortfall } from "../../api/rules/explain/rollout.ts";
import { CRD, groupOf, isHelmHook } from "../model/manifest.ts";

const job: Shortfall<batch.Job> = (object) => {
  const { suspend, parallelism, managedBy = "kubernetes.io/job-controller" } = object.spec;
  const isIdle = suspend || parallelism === 0 || managedBy !== "kubernetes.io/job-controller";
  if (isIdle && !isHelmHook(object)) return undefined;
  return condition(object, "Complete")?.status === "True" ? undefined : "the Job does not complete";
};

const pod: Shortfall<core.Pod> = (object) => {
  if (object.status?.phase === "Succeeded") return undefined;
  if (isHelmHook(object)) return "the pod does not complete";
  return isReady(object) ? undefined : "the pod does not become ready";
};

const crd: Shortfall<core.Pod> = (object) =>
  condition(object, "Established")?.status === "True"
    ? undefined
    : `the CRD is not established: ${condition(object, "NamesAccepted")?.message}`;

const rollout: Shortfall<KubeObject> = (object) =>
  rolloutShortfall(object)?.replace(/.* still old/, "the rollout does not end: $&");

const shortfalls: Readonly<Record<string, Shortfall<never>>> = {
  "/Pod": pod,
  "batch/Job": job,
  [CRD]: crd,
};

export const shortfallOf: Shortfall<KubeObject> = (object) =>
  (shortfalls[`${groupOf(object)}/${object.kind}`] ?? rollout)(object as never);
