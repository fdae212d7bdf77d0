// Finds deletions that do not end.
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { pvcNamesOf } from "../../api/rules/pod-references.ts";
import { storageFinalizers } from "../../api/rules/well-known.ts";
import { groupOf, isKind, refOf } from "../model/manifest.ts";
import type { Problem } from "../model/problem.ts";
import type { ClusterState } from "../model/state.ts";
import { isBuiltin } from "../plan/kinds.ts";

const ownFinalizers = new Set<string>([
  ...Object.values(storageFinalizers),
  "customresourcecleanup.apiextensions.k8s.io",
  "foregroundDeletion",
  "orphan",
]);

/** "example.com" for "cleanup.widgets.example.com/all". */
const domainOf = (name: string): string => name.split("/")[0]!.split(".").slice(-2).join(".");

/**
 * The finalizers of an object that some controller of a real cluster would remove: an operator's,
 * or one of Kubernetes' cloud and storage controllers.
 * @param customGroups the API groups of the cluster's CRDs
 */
export function operatorFinalizers(object: KubeObject, customGroups: readonly string[]): string[] {
  const domains = new Set(["k8s.io", "kubernetes.io", ...customGroups.map(domainOf)]);
  return (object.metadata.finalizers ?? []).filter(
    (name) => !ownFinalizers.has(name) && (!isBuiltin(object) || domains.has(domainOf(name))),
  );
}

function deletionProblem(object: KubeObject, { pods }: ClusterState): Problem {
  const { finalizers = [], namespace, name = "" } = object.metadata;
  const conditions = (object as core.Namespace).status?.conditions ?? [];
  const users = isKind(object, "/PersistentVolumeClaim")
    ? pods.filter((pod) => pod.metadata.namespace === namespace && pvcNamesOf(pod).has(name))
    : [];
  const cause =
    finalizers.length > 0
      ? `nothing removes the finalizer ${finalizers.join(", ")}`
      : conditions.findLast(({ status }) => status === "True")?.message;
  return {
    severity: "error",
    object: refOf(object),
    field: "metadata.finalizers",
    message: `the deletion does not end${cause ? `: ${cause}` : ""}`,
    details: users.length > 0 ? ["a pod that is not deleted still uses it"] : [],
  };
}

export const isTerminating = ({ metadata }: KubeObject): boolean =>
  metadata.deletionTimestamp !== undefined;

export function deletionProblems(state: ClusterState): Problem[] {
  const stuck = state.objects.filter(isTerminating);
  // A namespace waits for its objects, and a CRD for its resources.
  const blocked = new Set(stuck.flatMap((object) => [object.metadata.namespace, groupOf(object)]));
  const isConsequence = ({ kind, metadata: { name = "" } }: KubeObject): boolean =>
    (kind === "Namespace" && blocked.has(name)) ||
    (kind === "CustomResourceDefinition" && blocked.has(name.slice(name.indexOf(".") + 1)));
  // A volume waits for its PVC, which a StatefulSet leaves behind by design.
  const isKept = (object: KubeObject): boolean =>
    isKind(object, "/PersistentVolume") &&
    (object as core.PersistentVolume).status?.phase === "Bound";
  return stuck
    .filter((object) => !isConsequence(object) && !isKept(object))
    .map((object) => deletionProblem(object, state));
}
