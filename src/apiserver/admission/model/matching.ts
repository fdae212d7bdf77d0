// Matches requests against a webhook's or policy's rules, namespace selector and
// object selector (k8s.io/apiserver/pkg/admission/plugin/webhook/predicates).

import type {
  MatchResources,
  NamedRuleWithOperations,
} from "../../../api/gen/admissionregistration/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { type LabelSelector, labelSelectorAsSelector } from "../../../api/rules/selectors.ts";
import type { AdmissionRequest, Resource } from "../../registry/registry.ts";
import type { AdmissionSource } from "./admission.ts";
import { mustGetNamespace } from "./admission.ts";

type Rules = readonly NamedRuleWithOperations[];

export interface MatchCriteria {
  readonly namespaces: LabelSelector;
  readonly objects: LabelSelector;
  /** If absent, every resource matches. */
  readonly rules?: Rules;
  readonly excluded: Rules;
  /** Whether matchPolicy is Exact rather than Equivalent. */
  readonly isExact: boolean;
}

export const matchCriteriaOf = (
  {
    namespaceSelector = {},
    objectSelector = {},
    excludeResourceRules = [],
    matchPolicy,
  }: MatchResources,
  rules?: Rules,
): MatchCriteria => ({
  namespaces: labelSelectorAsSelector(namespaceSelector),
  objects: labelSelectorAsSelector(objectSelector),
  excluded: excludeResourceRules,
  isExact: matchPolicy === "Exact",
  rules,
});

/** The API version in which the request matches, or undefined if it does not match. */
export async function matchRequest(
  criteria: MatchCriteria,
  request: AdmissionRequest,
  source: AdmissionSource,
): Promise<Resource | undefined> {
  const { objects, rules, excluded } = criteria;
  const { object, old, operation, resource } = request;
  // The options of a CONNECT have no labels, so even a negative selector does not match them.
  const hasObject = operation === "create" || operation === "update";
  const isSelected = ({ metadata: { labels } }: KubeObject) => objects.matches(labels);
  if (!objects.isEverything && !(hasObject && isSelected(object)) && !(old && isSelected(old)))
    return undefined;
  const others = criteria.isExact ? [] : equivalentsOf(request, source);
  if (matchedVersion(excluded, request, others)) return undefined;
  const found = rules ? matchedVersion(rules, request, others) : resource;
  return found && (await matchesNamespaceSelector(criteria, request, source)) ? found : undefined;
}

/** The other versions that serve the request's resource and subresource. */
const equivalentsOf = (
  { resource, subresource }: AdmissionRequest,
  source: AdmissionSource,
): readonly Resource[] =>
  source
    .equivalentResources(resource)
    .filter(({ info }) => info.kind === resource.info.kind)
    .filter(({ info }) => !subresource || info.subresources.some((name) => name === subresource));

/**
 * Returns the request's own version if a rule matches it, or else the first equivalent version that
 * a rule matches.
 */
function matchedVersion(
  rules: Rules,
  request: AdmissionRequest,
  others: readonly Resource[],
): Resource | undefined {
  if (rules.some((rule) => isRuleFor(rule, request, request.resource))) return request.resource;
  for (const rule of rules) {
    const found = others.find((other) => isRuleFor(rule, request, other));
    if (found) return found;
  }
  return undefined;
}

const has = (items: readonly string[] | undefined, wanted: string): boolean =>
  items?.some((i) => i === "*" || i === wanted) ?? false;

function isRuleFor(
  rule: NamedRuleWithOperations,
  { operation, subresource = "", object }: AdmissionRequest,
  { info }: Resource,
): boolean {
  const { scope = "*", resources = [], resourceNames = [] } = rule;
  return (
    (scope === "*" || (scope === "Namespaced") === info.namespaced) &&
    has(rule.operations, operation.toUpperCase()) &&
    has(rule.apiGroups, info.group) &&
    has(rule.apiVersions, info.version) &&
    (resourceNames.length === 0 || resourceNames.includes(object.metadata.name ?? "")) &&
    resources.some((text) => {
      const [resource, sub = ""] = text.split(/\/(.*)/s);
      return (resource === "*" || resource === info.plural) && (sub === "*" || sub === subresource);
    })
  );
}

async function matchesNamespaceSelector(
  { namespaces }: MatchCriteria,
  request: AdmissionRequest,
  source: AdmissionSource,
): Promise<boolean> {
  if (namespaces.isEverything) return true;
  const { kind, object, subresource } = request;
  const isNamespace = kind.group === "" && kind.kind === "Namespace";
  if (isNamespace && !subresource) return namespaces.matches(object.metadata.labels);
  const name = isNamespace ? object.metadata.name : object.metadata.namespace;
  if (!name) return true;
  const found = await mustGetNamespace(source, name);
  return namespaces.matches(found.metadata.labels);
}
