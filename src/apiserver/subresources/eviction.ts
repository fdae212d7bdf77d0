// The pods/eviction subresource, which deletes a pod if its PodDisruptionBudget allows that
// (k8s.io/kubernetes/pkg/registry/core/pod/storage/eviction.go).

import type * as core from "../../api/gen/core/v1.ts";
import type * as policy from "../../api/gen/policy/v1.ts";
import { kindOf } from "../../api/kinds/mod.ts";
import { condition, isReady, withPodCondition } from "../../api/rules/conditions.ts";
import {
  DISRUPTION_ALLOWED,
  disruptionAllowedState,
  SYNC_FAILED,
  withDisruptionAllowed,
} from "../../api/rules/disruption-budgets.ts";
import { labelSelectorAsSelector } from "../../api/rules/selectors.ts";
import { timestamp } from "../../api/rules/time.ts";
import {
  badRequest,
  ClientMistakeError,
  forbidden,
  invalid,
  type StatusError,
  tooManyRequests,
  unknownError,
} from "../../api/status.ts";
import type { RequestContext } from "../model/request.ts";
import { checkDeleteOptions, type DeleteOptions, remove } from "../registry/delete.ts";
import { mutableCopy } from "../registry/patch.ts";
import { checkPreconditions } from "../registry/preconditions.ts";
import { get, list } from "../registry/read.ts";
import type { Registry, Resource, Subresource } from "../registry/registry.ts";
import { update } from "../registry/write.ts";
import { successMeta, successStatus } from "./success.ts";

const info = kindOf({ group: "policy", version: "v1", kind: "Eviction" })!;
/** The maximum number of entries in a budget's disruptedPods. */
const MAX_DISRUPTED = 2000;

/** The pod became ready or was replaced after its budget had been consulted. */
class PodChanged extends Error {}

/** A consistent read, because another API server may have just stored a budget. */
async function budgetsOf(registry: Registry, pod: core.Pod): Promise<policy.PodDisruptionBudget[]> {
  const budgets = registry.resources.mustFind("policy", "v1", "poddisruptionbudgets");
  const { entries } = await list(budgets, pod.metadata.namespace, {});
  return entries
    .map((e) => e.object as policy.PodDisruptionBudget)
    .filter((b) => labelSelectorAsSelector(b.spec?.selector).matches(pod.metadata.labels));
}

/** Terminal, pending and terminating pods can be evicted without checking a PodDisruptionBudget. */
const canIgnoreBudget = (pod: core.Pod): boolean =>
  ["Succeeded", "Failed", "Pending"].includes(pod.status?.phase ?? "") ||
  pod.metadata.deletionTimestamp !== undefined;

/** @param seconds the Retry-After value; without one, clients show the error to the user */
function budgetViolationError(why: string, seconds: number): StatusError {
  const error = tooManyRequests(
    "Cannot evict pod as it would violate the pod's disruption budget.",
    seconds,
  );
  error.status.details = {
    causes: [{ reason: "DisruptionBudget", message: why }],
    ...(seconds ? { retryAfterSeconds: seconds } : {}),
  };
  return error;
}

/**
 * Why a budget allows no disruption. Its counts are meaningless if its controller failed to sync.
 */
function denialReason(budget: policy.PodDisruptionBudget): string {
  const { currentHealthy = 0, desiredHealthy = 0 } = budget.status ?? {};
  const allowed = condition(budget, DISRUPTION_ALLOWED);
  const disallowed = allowed?.status === "False" && allowed.message ? allowed : undefined;
  const notAllowed = "does not allow evicting pods currently";
  if (disallowed?.reason === SYNC_FAILED)
    return `${notAllowed} because it failed sync: ${disallowed.message}`;
  if (currentHealthy <= desiredHealthy)
    return `needs ${desiredHealthy} healthy pods and has ${currentHealthy} currently`;
  return disallowed ? `${notAllowed} (${disallowed.reason}): ${disallowed.message}` : notAllowed;
}

async function checkAndDecrement(
  registry: Registry,
  context: RequestContext,
  budget: policy.PodDisruptionBudget,
  podName: string,
): Promise<void> {
  const resource = registry.resources.mustFind("policy", "v1", "poddisruptionbudgets");
  const { name = "", namespace } = budget.metadata;
  const invalidBudget = (why: string, cause = why): StatusError => {
    const error = forbidden({ group: "policy", resource: resource.info.singular }, name, why);
    const message = `The disruption budget ${name} does not allow evicting pods currently: ${cause}`;
    if (registry.gates.has("EvictionBudgetCause"))
      error.status.details = {
        ...error.status.details,
        causes: [{ reason: "DisruptionBudget", message }],
      };
    return error;
  };
  await update(
    registry,
    resource,
    { ...context, fieldManager: "kube-apiserver" },
    namespace,
    name,
    (current) => {
      const pdb = current as policy.PodDisruptionBudget;
      const { disruptionsAllowed = 0, ...status }: Partial<policy.PodDisruptionBudgetStatus> =
        pdb.status ?? {};
      if ((status.observedGeneration ?? 0) < (pdb.metadata.generation ?? 0))
        throw budgetViolationError(
          `The disruption budget ${name} is still being processed by the server.`,
          10,
        );
      if (disruptionsAllowed < 0) throw invalidBudget("pdb disruptions allowed is negative");
      if (Object.keys(status.disruptedPods ?? {}).length > MAX_DISRUPTED)
        throw invalidBudget(
          "DisruptedPods map too big - too many evictions not confirmed by PDB controller",
          "too many pending evictions not confirmed by PDB controller",
        );
      if (disruptionsAllowed === 0)
        throw budgetViolationError(`The disruption budget ${name} ${denialReason(pdb)}`, 0);
      const next = mutableCopy(pdb);
      const disruptedPods = { ...status.disruptedPods, [podName]: timestamp(registry.now()) };
      next.status = { ...next.status!, disruptionsAllowed: disruptionsAllowed - 1, disruptedPods };
      if (disruptionsAllowed === 1)
        next.status.conditions = withDisruptionAllowed(
          pdb,
          registry.now(),
          status.observedGeneration,
          disruptionAllowedState(0),
        );
      return next;
    },
    { subresource: "status" },
  );
}

/**
 * Adds the DisruptionTarget condition for Job failure policies. Returns the delete options with the
 * new resourceVersion.
 * @throws {PodChanged} unless the decision to evict `stillHolds` for the stored pod
 */
async function addDisruptionCondition(
  registry: Registry,
  resource: Resource,
  context: RequestContext,
  target: { namespace?: string; name: string },
  options: DeleteOptions,
  stillHolds: (pod: core.Pod) => boolean,
): Promise<DeleteOptions> {
  const { preconditions } = options;
  // Go encodes an unset time as null.
  const times: object = { lastProbeTime: null, lastTransitionTime: timestamp(registry.now()) };
  const disrupted = {
    type: "DisruptionTarget",
    status: "True",
    ...times,
    reason: "EvictionByEvictionAPI",
    message: "Eviction API: evicting",
  };
  const append = (current: core.Pod) => {
    checkPreconditions("delete", { ...target, resource, context }, preconditions, current.metadata);
    if (!stillHolds(current)) throw new PodChanged();
    const next = mutableCopy(current);
    next.status = {
      ...next.status,
      conditions: withPodCondition(next.status?.conditions, disrupted),
    };
    return next;
  };
  const { entry } = await update(
    registry,
    resource,
    context,
    target.namespace,
    target.name,
    (c) => append(c as core.Pod),
    {
      subresource: "status",
      // As upstream, the condition has no field manager.
      skipManagedFields: true,
    },
  );
  const { uid, resourceVersion } = entry.object.metadata;
  const hasVersion = preconditions?.resourceVersion !== undefined;
  return { ...options, preconditions: { uid, ...(hasVersion && { resourceVersion }) } };
}

/**
 * Charges the pod's budget, or throws if that allows no eviction. Returns whether the decision also
 * holds for a later state of the pod.
 */
async function consultBudget(
  registry: Registry,
  context: RequestContext,
  pod: core.Pod,
): Promise<(later: core.Pod) => boolean> {
  const isSame = ({ metadata }: core.Pod): boolean => metadata.uid === pod.metadata.uid;
  if (canIgnoreBudget(pod)) return (later) => isSame(later) && canIgnoreBudget(later);
  const [budget, another] = await budgetsOf(registry, pod);
  if (another)
    throw unknownError(
      "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.",
    );
  if (!budget) return isSame;
  const { currentHealthy = 0, desiredHealthy = 0 } = budget.status ?? {};
  const healthy = desiredHealthy > 0 && currentHealthy >= desiredHealthy;
  if (!isReady(pod) && (budget.spec?.unhealthyPodEvictionPolicy === "AlwaysAllow" || healthy))
    return (later) => isSame(later) && !isReady(later);
  await checkAndDecrement(registry, context, budget, pod.metadata.name!);
  return isSame;
}

export const eviction: Subresource<policy.Eviction> = {
  kind: info,
  equivalentVersions: ["policy/v1beta1"],
  async create(registry, resource, context, target, object) {
    const { name } = object.metadata;
    if (name && name !== target.name)
      throw badRequest("name in URL does not match name in Eviction object");
    if (object.deleteOptions?.ignoreStoreReadErrorWithClusterBreakingPotential)
      throw invalid(info, target.name, [
        {
          reason: "FieldValueInvalid",
          field: "deleteOptions.ignoreStoreReadErrorWithClusterBreakingPotential",
          message:
            "Invalid value: true: can not be set for pod eviction, try after removing the option",
        },
      ]);
    const options: DeleteOptions = { ...object.deleteOptions };
    if (context.dryRun && options.dryRun?.length && options.dryRun.join(" ") !== "All")
      throw new ClientMistakeError(
        `Non-matching dry-run options in request and content: [All] and [${options.dryRun.join(" ")}]`,
        ["deleteOptions.dryRun"],
      );
    checkDeleteOptions(options);
    const inner = { ...context, dryRun: context.dryRun || (options.dryRun?.length ?? 0) > 0 };
    const { namespace } = target;
    for (;;) {
      const pod = (await get(resource, namespace, target.name)).object as core.Pod;
      const stillHolds = await consultBudget(registry, inner, pod);
      try {
        const guarded = inner.dryRun
          ? options
          : await addDisruptionCondition(registry, resource, inner, target, options, stillHolds);
        const { entry } = await remove(registry, resource, inner, namespace, target.name, guarded);
        return successStatus(201, undefined, successMeta(entry, registry.gates));
      } catch (error) {
        if (!(error instanceof PodChanged)) throw error;
      }
    }
  },
};
