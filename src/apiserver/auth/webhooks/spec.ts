// The SubjectAccessReview that describes a request to an authorization webhook.

import type * as authorization from "../../../api/gen/authorization/v1.ts";
import type * as metaV1 from "../../../api/gen/meta/v1.ts";
import type { FieldRequirement, Operator, Requirement } from "../../../api/rules/selectors.ts";
import type { Attributes, ResourceAttributes } from "../../model/request.ts";

/** A review cannot express `<` and `>`. Leaving a requirement out only widens the request. */
const labelOperators: Readonly<Partial<Record<Operator, string>>> = {
  "=": "In",
  "==": "In",
  in: "In",
  "!=": "NotIn",
  notin: "NotIn",
  exists: "Exists",
  "!": "DoesNotExist",
};

function labelRequirement(requirement: Requirement): metaV1.LabelSelectorRequirement[] {
  const { key, values } = requirement;
  const operator = labelOperators[requirement.operator];
  if (!operator) return [];
  return [{ key, operator, ...(values.length > 0 && { values: [...values] }) }];
}

const fieldRequirement = (r: FieldRequirement): metaV1.FieldSelectorRequirement => ({
  key: r.field,
  operator: r.operator === "=" ? "In" : "NotIn",
  values: [r.value],
});

function resourceAttributesOf(
  verb: string,
  r: ResourceAttributes,
): authorization.ResourceAttributes {
  const fields = r.fieldSelector?.map(fieldRequirement) ?? [];
  const labels = r.labelSelector?.flatMap(labelRequirement) ?? [];
  return {
    ...(r.namespace && { namespace: r.namespace }),
    ...(verb && { verb }),
    ...(r.group && { group: r.group }),
    ...(r.version && { version: r.version }),
    ...(r.resource && { resource: r.resource }),
    ...(r.subresource && { subresource: r.subresource }),
    ...(r.name && { name: r.name }),
    ...(fields.length > 0 && { fieldSelector: { requirements: fields } }),
    ...(labels.length > 0 && { labelSelector: { requirements: labels } }),
  };
}

/** Empty fields are left out, as in Go's JSON. */
export function specOf(attributes: Attributes): authorization.SubjectAccessReviewSpec {
  const { user, verb, path, resource } = attributes;
  const extra = (user.extra ?? {}) as Record<string, string[]>;
  return {
    ...(resource
      ? { resourceAttributes: resourceAttributesOf(verb, resource) }
      : { nonResourceAttributes: { ...(path && { path }), ...(verb && { verb }) } }),
    ...(user.name && { user: user.name }),
    ...(user.groups.length > 0 && { groups: [...user.groups] }),
    ...(Object.keys(extra).length > 0 && { extra }),
    ...(user.uid && { uid: user.uid }),
  };
}
