// Compiles webhook configurations, and matches them against requests
// (k8s.io/apiserver/pkg/admission/plugin/webhook/generic).

import type * as admission from "../../../api/gen/admission/v1.ts";
import type {
  MutatingWebhook,
  MutatingWebhookConfiguration,
  ValidatingWebhook,
} from "../../../api/gen/admissionregistration/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { forbidden } from "../../../api/status.ts";
import type { KubernetesVersion } from "../../../api/version.ts";
import type { AdmissionRequest, Resource } from "../../registry/registry.ts";
import type { AdmissionSource } from "../model/admission.ts";
import { AuthorizationCache } from "../model/decisions.ts";
import {
  compile,
  type Expression,
  evaluateMatchConditions,
  variablesOf,
} from "../model/expressions.ts";
import { type MatchCriteria, matchCriteriaOf, matchRequest } from "../model/matching.ts";
import { isReview } from "../model/reserved.ts";
import { buildAdmissionRequest } from "../model/review.ts";

export interface Hook {
  readonly configuration: string;
  readonly uid: string | undefined;
  readonly generation: number | undefined;
  readonly webhook: ValidatingWebhook & Pick<MutatingWebhook, "reinvocationPolicy">;
  readonly criteria: MatchCriteria;
  readonly conditions: readonly Expression[];
}

const hookCache = new WeakMap<KubeObject, readonly Hook[]>();

export const hooksOf = (
  configurations: readonly KubeObject[],
  version: KubernetesVersion,
): Hook[] => configurations.flatMap((configuration) => compileHooks(configuration, version));

function compileHooks(configuration: KubeObject, version: KubernetesVersion): readonly Hook[] {
  let hooks = hookCache.get(configuration);
  if (!hooks) {
    hooks = ((configuration as MutatingWebhookConfiguration).webhooks ?? []).map((webhook) => ({
      configuration: configuration.metadata.name ?? "",
      uid: configuration.metadata.uid,
      generation: configuration.metadata.generation,
      webhook,
      criteria: matchCriteriaOf(webhook, webhook.rules ?? []),
      conditions: (webhook.matchConditions ?? []).map(({ expression }) =>
        compile(expression, "bool", { version }),
      ),
    }));
    hookCache.set(configuration, hooks);
  }
  return hooks;
}

/** A matched webhook, and the request to send to it. */
export interface Invocation {
  readonly hook: Hook;
  /** The API version that the webhook's rules matched. */
  readonly matchedResource: Resource;
  readonly admissionRequest: admission.AdmissionRequest;
}

/**
 * Only a rule that names a token or access review matches it. Kubelets and aggregated APIs
 * authenticate with these, and must not depend on every webhook for "*".
 */
function criteriaFor({ criteria }: Hook, { kind }: AdmissionRequest): MatchCriteria {
  if (!isReview(kind)) return criteria;
  const rules = criteria.rules?.filter(({ resources }) => resources?.includes(kind.plural));
  return { ...criteria, rules };
}

/** Returns undefined if the webhook does not match. Throws a StatusError if matching fails. */
export async function invocationOf(
  hook: Hook,
  request: AdmissionRequest,
  source: AdmissionSource,
  isMutating: boolean,
): Promise<Invocation | undefined> {
  const matchedResource = await matchRequest(criteriaFor(hook, request), request, source);
  if (!matchedResource) return undefined;
  const admissionRequest = await buildAdmissionRequest(request, matchedResource, isMutating);
  const decisions = new AuthorizationCache(source.authorize);
  const variables = variablesOf(admissionRequest, request.context.user, decisions.authorize);
  const met = await decisions.evaluate(() =>
    evaluateMatchConditions(hook.conditions, variables, hook.webhook.failurePolicy),
  );
  if (typeof met === "boolean")
    return met ? { hook, matchedResource, admissionRequest } : undefined;
  const { kind, object } = request;
  throw forbidden(
    { group: kind.group, resource: kind.plural },
    object.metadata.name ?? "",
    met.error,
  );
}
