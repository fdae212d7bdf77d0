// Restrictions on admission configurations that are created through the API: reserved names, and
// resources that webhooks cannot match.

import type { FeatureGates } from "../../../api/features/gates.ts";
import type { ValidatingWebhook } from "../../../api/gen/admissionregistration/v1.ts";
import type { Kind } from "../../../api/kinds/model/kind.ts";
import type { KubeObject } from "../../../api/object.ts";
import type { FieldError } from "../../../api/status.ts";
import { ErrorList } from "../../../api/validation/errors.ts";
import type { RequestContext } from "../../model/request.ts";

/** The name suffix of configurations that come from static manifests. */
export const STATIC_SUFFIX = ".static.k8s.io";

/**
 * Rejects a new object whose name ends in STATIC_SUFFIX. Only warns on an update, or if
 * ManifestBasedAdmissionControlConfig is off.
 */
export function checkStaticName(
  { metadata: { name = "" } }: KubeObject,
  old: unknown,
  context: RequestContext,
  gates: FeatureGates,
): FieldError[] {
  if (!name.endsWith(STATIC_SUFFIX) || !gates.has("StaticNamesReserved")) return [];
  const why = `names ending with "${STATIC_SUFFIX}" are reserved for static manifest-based configurations and cannot be managed via the API`;
  const errors = new ErrorList();
  if (!old && gates.enabled("ManifestBasedAdmissionControlConfig"))
    errors.invalid("metadata.name", name, why);
  else context.warn?.(`metadata.name: ${why}`);
  return errors.list;
}

const reviews: ReadonlySet<string> = new Set([
  ...["selfsubjectreviews", "tokenreviews"].map((name) => `${name}.authentication.k8s.io`),
  ...[
    "localsubjectaccessreviews",
    "selfsubjectaccessreviews",
    "selfsubjectrulesreviews",
    "subjectaccessreviews",
  ].map((name) => `${name}.authorization.k8s.io`),
]);

export const isReview = ({ plural, group }: Kind): boolean => reviews.has(`${plural}.${group}`);

/** Warns of rules that name token and access reviews, for which webhooks are not called. */
export function warnOfExcludedResources(
  webhooks: readonly ValidatingWebhook[] | undefined,
  context: RequestContext,
  gates: FeatureGates,
): void {
  if (!gates.enabled("ExcludeAdmissionWebhookVirtualResources")) return;
  for (const [i, { rules }] of (webhooks ?? []).entries())
    for (const [j, { apiGroups = [], resources = [] }] of (rules ?? []).entries()) {
      if (apiGroups.includes("*") || resources.includes("*")) continue;
      for (const name of reviews)
        if (
          apiGroups.includes(name.slice(name.indexOf(".") + 1)) &&
          resources.includes(name.slice(0, name.indexOf(".")))
        )
          context.warn?.(
            `webhooks[${i}].rules[${j}]: ${name} is excluded from admission webhooks; this rule will have no effect`,
          );
    }
}
