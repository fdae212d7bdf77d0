// What a user may do, according to a SelfSubjectRulesReview.
import type { Kind } from "./kind.ts";

export interface Rules {
  resourceRules?: {
    verbs: string[];
    apiGroups?: string[];
    resources?: string[];
    resourceNames?: string[];
  }[];
  /** An authorizer, such as a webhook, cannot list its rules. */
  incomplete?: boolean;
}

const covers = (values: readonly string[] = [], value: string): boolean =>
  values.includes(value) || values.includes("*");

/** True also if the rules cannot tell, so that nothing which works is hidden. */
export const allows = (
  { resourceRules, incomplete }: Rules,
  verb: string,
  { group, plural }: Kind,
  name?: string,
): boolean =>
  incomplete === true ||
  (resourceRules ?? []).some(
    ({ verbs, apiGroups, resources, resourceNames }) =>
      covers(verbs, verb) &&
      covers(apiGroups, group) &&
      covers(resources, plural) &&
      (!resourceNames?.length || resourceNames.includes(name!)),
  );

export const mayList = (rules: Rules, kind: Kind): boolean => allows(rules, "list", kind);

/** Rewrites the API server's refusal of a read. Returns undefined for other messages. */
export function describeDenial(message: string): string | undefined {
  const [, verb, resource, namespace] =
    /cannot (get|list|watch) resource "(.+?)".*?(?:namespace "(.+?)"|cluster scope)/.exec(
      message,
    ) ?? [];
  return verb && `You may not ${verb} ${resource} in ${namespace ?? "the whole cluster"}.`;
}
