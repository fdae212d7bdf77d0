// The CEL variable `authorizer`, which checks the permissions of a request's user or of a
// service account (k8s.io/apiserver/pkg/cel/library/authz.go).

import { CelError, type Value } from "../../../api/cel/mod.ts";
import { type Functions, fixedCost, memberOverload } from "../../../api/cel/model/functions.ts";
import { boolType, opaque, stringType } from "../../../api/cel/model/types.ts";
import { Opaque } from "../../../api/cel/model/values.ts";
import type { AdmissionRequest } from "../../../api/gen/admission/v1.ts";
import { dns1123Label, dns1123Subdomain } from "../../../api/names.ts";
import { fieldRequirements, labelRequirements } from "../../../api/rules/selectors.ts";
import type { Attributes, Decision, UserInfo } from "../../model/request.ts";

const type = (name: string) => opaque(`kubernetes.authorization.${name}`);
const authorizerType = type("Authorizer");
const pathType = type("PathCheck");
const groupType = type("GroupCheck");
const resourceType = type("ResourceCheck");
const decisionType = type("Decision");

export const authorizerTypes = { authorizer: authorizerType, resource: resourceType };

export type Authorize = (attributes: Attributes) => Decision;

abstract class AuthzValue extends Opaque {
  equals(other: Opaque): boolean {
    return other === this;
  }
}

class Authorizer extends AuthzValue {
  readonly type = authorizerType;
  readonly user: UserInfo;
  readonly authorize: Authorize;
  constructor(user: UserInfo, authorize: Authorize) {
    super();
    this.user = user;
    this.authorize = authorize;
  }
}

class Check extends AuthzValue {
  readonly type;
  readonly authorizer: Authorizer;
  readonly attributes: Omit<Attributes, "user" | "verb">;
  constructor(
    kind: typeof pathType,
    authorizer: Authorizer,
    attributes: Omit<Attributes, "user" | "verb">,
  ) {
    super();
    this.type = kind;
    this.authorizer = authorizer;
    this.attributes = attributes;
  }
  /** A copy of this check with more attributes. */
  withAttributes(more: Partial<NonNullable<Attributes["resource"]>>): Check {
    return new Check(resourceType, this.authorizer, {
      path: "",
      resource: { ...this.attributes.resource!, ...more },
    });
  }
}

class DecisionValue extends AuthzValue {
  readonly type = decisionType;
  readonly decision: Decision;
  constructor(decision: Decision) {
    super();
    this.decision = decision;
  }
}

function serviceAccount({ authorize }: Authorizer, namespace: string, name: string): Authorizer {
  if (dns1123Subdomain(name).length > 0) throw new CelError("Invalid service account name");
  if (dns1123Label(namespace).length > 0) throw new CelError("Invalid service account namespace");
  const groups = ["system:serviceaccounts", `system:serviceaccounts:${namespace}`];
  return new Authorizer({ name: `system:serviceaccount:${namespace}:${name}`, groups }, authorize);
}

function pathCheck(authorizer: Authorizer, path: string): Check {
  if (path.trim() === "") throw new CelError("path must not be empty");
  return new Check(pathType, authorizer, { path });
}

function resourceCheck(group: Check, resource: string): Check {
  if (resource.trim() === "") throw new CelError("resource must not be empty");
  return group.withAttributes({ resource });
}

const decide = ({ authorizer, attributes }: Check, verb: string) =>
  new DecisionValue(authorizer.authorize({ ...attributes, user: authorizer.user, verb }));

const unitCost = fixedCost(1);
/**
 * The cost of check(). The per-expression cost limit of 1,000,000 therefore allows at most two
 * authorization checks.
 */
const checkCost = fixedCost(350_000);
const attributeSetter = (id: string, field: "subresource" | "namespace" | "name") =>
  memberOverload(
    id,
    [resourceType, stringType],
    resourceType,
    (c: Check, value: string) => c.withAttributes({ [field]: value }),
    unitCost,
  );

const decisionGetter = (id: string, result: typeof boolType, read: (decision: Decision) => Value) =>
  memberOverload(id, [decisionType], result, (d: DecisionValue) => read(d.decision), unitCost);

export const authorizerFunctions: Functions = {
  path: [
    memberOverload("authorizer_path", [authorizerType, stringType], pathType, pathCheck, unitCost),
  ],
  group: [
    memberOverload(
      "authorizer_group",
      [authorizerType, stringType],
      groupType,
      (a: Authorizer, group: string) =>
        new Check(groupType, a, { path: "", resource: { group, version: "*", resource: "" } }),
      unitCost,
    ),
  ],
  serviceAccount: [
    memberOverload(
      "authorizer_serviceaccount",
      [authorizerType, stringType, stringType],
      authorizerType,
      serviceAccount,
      unitCost,
    ),
  ],
  resource: [
    memberOverload(
      "groupcheck_resource",
      [groupType, stringType],
      resourceType,
      resourceCheck,
      unitCost,
    ),
  ],
  subresource: [attributeSetter("resourcecheck_subresource", "subresource")],
  namespace: [attributeSetter("resourcecheck_namespace", "namespace")],
  name: [attributeSetter("resourcecheck_name", "name")],
  fieldSelector: [
    memberOverload(
      "resourcecheck_fieldselector",
      [resourceType, stringType],
      resourceType,
      (c: Check, text: string) => c.withAttributes({ fieldSelector: fieldRequirements(text) }),
      unitCost,
    ),
  ],
  labelSelector: [
    memberOverload(
      "resourcecheck_labelselector",
      [resourceType, stringType],
      resourceType,
      (c: Check, text: string) => c.withAttributes({ labelSelector: labelRequirements(text) }),
      unitCost,
    ),
  ],
  check: [
    memberOverload("pathcheck_check", [pathType, stringType], decisionType, decide, checkCost),
    memberOverload(
      "resourcecheck_check",
      [resourceType, stringType],
      decisionType,
      decide,
      checkCost,
    ),
  ],
  allowed: [decisionGetter("decision_allowed", boolType, ({ allowed }) => allowed)],
  errored: [decisionGetter("decision_errored", boolType, ({ error }) => error !== undefined)],
  error: [decisionGetter("decision_error", stringType, ({ error = "" }) => error)],
  reason: [decisionGetter("decision_reason", stringType, ({ reason }) => reason)],
};

export const authorizerValue = (user: UserInfo, authorize: Authorize): Value =>
  new Authorizer(user, authorize);

/** The value of `authorizer.requestResource`. */
export function requestResource(
  { requestResource: r, subResource, namespace, name }: AdmissionRequest,
  user: UserInfo,
  authorize: Authorize,
): Value {
  const { group = "", resource = "" } = r ?? {};
  const more = {
    ...(subResource && { subresource: subResource }),
    ...(namespace && { namespace }),
    ...(name && { name }),
  };
  return new Check(resourceType, new Authorizer(user, authorize), {
    path: "",
    resource: { group, version: "*", resource, ...more },
  });
}
