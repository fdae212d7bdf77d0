// Finds the admission policy or webhook that a refusal names, and what its verdict can depend on.
import type * as admission from "../../api/gen/admissionregistration/v1.ts";
import type * as meta from "../../api/gen/meta/v1.ts";
import { builtin } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { listWebhooks } from "./extensions.ts";
import { find, fromCache } from "./probes.ts";

export interface Refuser {
  /** Its server may judge by anything. */
  isWebhook: boolean;
  readsObject: boolean;
  readsNamespace: boolean;
  readsUser: boolean;
  namespaceSelectors: meta.LabelSelector[];
}

type Selectors = Pick<admission.MatchResources, "namespaceSelector" | "objectSelector">;

function refuserOf(
  isWebhook: boolean,
  expressions: readonly { expression: string }[],
  matches: readonly (Selectors | undefined)[],
): Refuser {
  const text = expressions.map(({ expression }) => expression).join("\n");
  const selectsObjects = ({ objectSelector: selector }: Selectors = {}): boolean =>
    Object.keys({ ...selector?.matchLabels, ...selector?.matchExpressions }).length > 0;
  return {
    isWebhook,
    readsObject: /\b(object|oldObject|request\.name)\b/.test(text) || matches.some(selectsObjects),
    // Each namespace can have its own parameters.
    readsNamespace: /\b(namespace|namespaceObject|params)\b/.test(text),
    readsUser: /\b(userInfo|authorizer)\b/.test(text),
    namespaceSelectors: matches.flatMap((match) => match?.namespaceSelector ?? []),
  };
}

function policyRefuser(
  { spec = {} }: admission.ValidatingAdmissionPolicy,
  binding: admission.ValidatingAdmissionPolicyBinding | undefined,
  refusal: string,
): Refuser {
  const { validations = [], matchConditions = [], variables = [] } = spec;
  const failed = validations.filter(({ message, expression }) =>
    refusal.endsWith(`: ${(message ?? expression).trim()}`),
  );
  const deciding = [...(failed.length > 0 ? failed : validations), ...matchConditions];
  const usesVariables = deciding.some(({ expression }) => /\bvariables\b/.test(expression));
  return refuserOf(
    false,
    [...deciding, ...(usesVariables ? variables : [])],
    [spec.matchConstraints, binding?.spec?.matchResources],
  );
}

/** Resolves with undefined for other refusals, such as a quota's. */
export async function findRefuser(
  api: ApiTransport,
  refusal: string,
): Promise<Refuser | undefined> {
  const [, webhookName] = /webhook "([^"]+)"/.exec(refusal) ?? [];
  if (webhookName) {
    const webhook = (await listWebhooks(api)).find(({ name }) => name === webhookName);
    return webhook && refuserOf(true, webhook.matchConditions ?? [], [webhook]);
  }
  const [, name, bindingName] =
    /ValidatingAdmissionPolicy '([^']+)'(?: with binding '([^']+)')?/.exec(refusal) ?? [];
  if (!name) return undefined;
  const policy = await find<admission.ValidatingAdmissionPolicy>(
    api,
    { ...builtin("admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy"), name },
    fromCache,
  );
  const bindings = builtin("admissionregistration.k8s.io/v1/ValidatingAdmissionPolicyBinding");
  const binding = bindingName
    ? await find<admission.ValidatingAdmissionPolicyBinding>(
        api,
        { ...bindings, name: bindingName },
        fromCache,
      )
    : undefined;
  return policy && policyRefuser(policy, binding, refusal);
}
