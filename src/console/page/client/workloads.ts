// The pods and revisions that belong to an object.
import type * as apps from "../../../api/gen/apps/v1.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import type * as meta from "../../../api/gen/meta/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import type { Kind } from "../model/kind.ts";
import { type Revision, revisionsOf } from "../model/rollout.ts";
import { type ListQuery, type LoadResult, useList } from "./objects.ts";

/** The maximum number of pods that one page lists. */
export const MAX_PODS = 500;

/**
 * Formats a selector for `kubectl get -l`. The formatter in api/rules/selectors.ts cannot run in a
 * browser, because its validation uses Node's Buffer.
 */
export function selectorText({
  matchLabels = {},
  matchExpressions = [],
}: meta.LabelSelector = {}): string {
  const expression = ({ key, operator, values = [] }: meta.LabelSelectorRequirement) =>
    operator === "Exists"
      ? key
      : operator === "DoesNotExist"
        ? `!${key}`
        : `${key} ${operator.toLowerCase()} (${values.join(",")})`;
  return [
    ...Object.entries(matchLabels).map(([key, value]) => `${key}=${value}`),
    ...matchExpressions.map(expression),
  ].join(",");
}

/**
 * Selects the pods of a workload or Service, as `kubectl logs` does; undefined for a Service
 * without a selector.
 */
export function podQuery(kind: Kind, object: KubeObject): ListQuery | undefined {
  const selector =
    kind.id === "services"
      ? { matchLabels: (object as core.Service).spec?.selector }
      : (object as apps.Deployment).spec.selector;
  const labelSelector = selectorText(selector);
  return labelSelector ? { labelSelector } : undefined;
}

/** Returns the first MAX_PODS pods that a query selects. */
export const usePods = (
  namespace: string | undefined,
  query: ListQuery | undefined,
): LoadResult<core.Pod[]> =>
  useList<core.Pod>("pods", namespace, query && { ...query, limit: String(MAX_PODS) });

/** Returns the revisions of a Deployment, StatefulSet or DaemonSet, newest first. */
export function useRevisions(kind: Kind, workload: KubeObject): LoadResult<Revision[]> {
  const records = kind.id === "deployments.apps" ? "replicasets.apps" : "controllerrevisions.apps";
  const { value, problem } = useList<apps.ReplicaSet | apps.ControllerRevision>(
    records,
    workload.metadata.namespace,
    podQuery(kind, workload),
  );
  return { value: value && revisionsOf(workload, value), problem };
}
