// The token, access and rules review APIs, whose objects are never stored
// (pkg/registry/authentication, pkg/registry/authorization).
import { dropDisabled } from "../../api/features/fields.ts";
import type { FeatureGates } from "../../api/features/gates.ts";
import type * as authn from "../../api/gen/authentication/v1.ts";
import type * as authz from "../../api/gen/authorization/v1.ts";
import type { Kinds } from "../../api/gen/kinds.ts";
import { kindNamed } from "../../api/kinds/mod.ts";
import type { Kind } from "../../api/kinds/model/kind.ts";
import { labelValue, qualifiedName } from "../../api/names.ts";
import { apiVersion, type KubeObject } from "../../api/object.ts";
import {
  expressionOperators,
  type FieldRequirement,
  fieldRequirements,
  labelRequirements,
  parseFieldSelector,
  parseLabelSelector,
  type Requirement,
} from "../../api/rules/selectors.ts";
import { timestamp } from "../../api/rules/time.ts";
import { aggregateMessages, badRequest, invalid } from "../../api/status.ts";
import { Errors } from "../../api/validation/errors.ts";
import { withVersionWording } from "../../api/validation/version-wording.ts";
import type { Authenticator } from "../auth/authenticator.ts";
import type { UnionAuthorizer } from "../auth/modes.ts";
import { TokenNotes } from "../auth/tokens/source.ts";
import type { ApiObject, MutableObject } from "../model/object.ts";
import type { Attributes, RequestContext, UserInfo } from "../model/request.ts";
import { managedFieldsOf } from "../registry/managed.ts";
import { dedupeOwners } from "../registry/owner-references.ts";
import { Entry } from "../storage/entry.ts";
import type { Authorizer } from "./api.ts";
import type { VirtualResource } from "./virtual.ts";

export interface ReviewOptions {
  authorizer: Authorizer & Pick<UnionAuthorizer, "rulesFor">;
  authenticator: Authenticator;
  gates: FeatureGates;
  /** Calls admission webhooks, and returns the review with their changes. */
  admit(kind: Kind, context: RequestContext, review: MutableObject): Promise<MutableObject>;
}

/** Computes a review's status. */
type ReviewHandler<T = ApiObject> = (
  review: T,
  context: RequestContext,
  namespace: string | undefined,
) => Promise<object> | object;

interface ReviewKind {
  readonly info: Kind;
  createHandler(options: ReviewOptions): ReviewHandler;
}

/** Pairs a review kind with its typed handler. */
const row = <N extends keyof Kinds>(
  name: N,
  createHandler: (options: ReviewOptions) => ReviewHandler<Kinds[N]>,
): ReviewKind => ({
  info: kindNamed(name),
  createHandler: createHandler as ReviewKind["createHandler"],
});

const AUTHZ = "authorization.k8s.io";

/** A selector has either rawSelector or requirements. */
function checkSelector(
  s: authz.LabelSelectorAttributes | authz.FieldSelectorAttributes | undefined,
  field: string,
  errors: Errors,
): void {
  if (!s) return;
  const both = s.rawSelector && s.requirements?.length;
  if (both)
    errors.invalid(
      `${field}.rawSelector`,
      s.rawSelector,
      "may not specified at the same time as requirements",
    );
  if (!s.rawSelector && !s.requirements?.length)
    errors.required(
      `${field}.requirements`,
      `when ${field} is specified, requirements or rawSelector is required`,
    );
}

const operators = ["In", "NotIn", "Exists", "DoesNotExist"];

/**
 * Validates a selector's requirements. Unknown operators are allowed, because the client may be
 * newer than the server.
 */
function requirements(
  s: authz.LabelSelectorAttributes | authz.FieldSelectorAttributes | undefined,
  field: string,
  errors: Errors,
  isLabelSelector: boolean,
): void {
  s?.requirements?.forEach(({ key, operator, values = [] }, i) => {
    const at = `${field}.requirements[${i}]`;
    const takesValues = operator === "In" || operator === "NotIn";
    if (takesValues && values.length === 0)
      errors.required(`${at}.values`, "must be specified when `operator` is 'In' or 'NotIn'");
    if (!takesValues && operators.includes(operator) && values.length > 0)
      errors.forbidden(
        `${at}.values`,
        "may not be specified when `operator` is 'Exists' or 'DoesNotExist'",
      );
    if (isLabelSelector) {
      errors.invalidEach(`${at}.key`, key, qualifiedName(key));
      values.forEach((value, j) =>
        errors.invalidEach(`${at}.values[${j}]`, value, labelValue(value)),
      );
    } else if (!key) errors.required(`${at}.key`, "must be specified");
  });
}

/** Validates the spec of an access review (pkg/apis/authorization/validation). */
function validateAccessReviewSpec(
  spec: authz.SubjectAccessReviewSpec,
  errors: Errors,
  requiresSubject: boolean,
): void {
  const { resourceAttributes: r, nonResourceAttributes: n } = spec;
  const exactlyOne = "exactly one of nonResourceAttributes or resourceAttributes must be specified";
  if (!r === !n && errors.gates.has("AccessReviewUnionError"))
    errors.invalid("spec", n ?? null, exactlyOne);
  else if (r && n)
    errors.invalid(
      "spec.nonResourceAttributes",
      n,
      "cannot be specified in combination with resourceAttributes",
    );
  else if (!r && !n) errors.invalid("spec.resourceAttributes", null, exactlyOne);
  if (requiresSubject && !spec.user && !spec.groups?.length)
    errors.invalid("spec.user", "", "at least one of user or group must be specified");
  checkSelector(r?.fieldSelector, "spec.resourceAttributes.fieldSelector", errors);
  checkSelector(r?.labelSelector, "spec.resourceAttributes.labelSelector", errors);
  requirements(r?.fieldSelector, "spec.resourceAttributes.fieldSelector", errors, false);
  requirements(r?.labelSelector, "spec.resourceAttributes.labelSelector", errors, true);
}

/** A review's metadata must be empty. */
function validateEmptyMetadata(
  { metadata }: KubeObject,
  errors: Errors,
  ...except: string[]
): void {
  const rest = Object.entries(metadata).filter(
    ([key, value]) => !except.includes(key) && !ignored.has(key) && value !== undefined,
  );
  if (rest.length)
    errors.invalid(
      "metadata",
      Object.fromEntries(rest),
      except.length ? `must be empty except for ${except}` : "must be empty",
    );
}

/** Server-set metadata, which is ignored in a review. */
const ignored = new Set([
  "managedFields",
  "creationTimestamp",
  "uid",
  "resourceVersion",
  "generation",
  "selfLink",
]);

function throwIfInvalid(kind: string, errors: Errors): void {
  if (errors.list.length)
    throw invalid({ group: AUTHZ, kind }, "", withVersionWording(kind, errors.list, errors.gates));
}

function attributes(spec: authz.SubjectAccessReviewSpec, user: UserInfo): Attributes {
  const { resourceAttributes: r, nonResourceAttributes: n } = spec;
  if (n) return { user, verb: n.verb ?? "", path: n.path ?? "" };
  const {
    verb = "",
    group = "",
    version = "",
    resource = "",
    subresource,
    namespace,
    name,
    fieldSelector,
    labelSelector,
  } = r!;
  return {
    user,
    verb,
    path: "",
    resource: {
      group,
      version: version || "*",
      resource,
      ...(subresource ? { subresource } : {}),
      ...(namespace ? { namespace } : {}),
      ...(name ? { name } : {}),
      ...(fieldSelector ? { fieldSelector: exactRequirements(fieldSelector) } : {}),
      ...(labelSelector ? { labelSelector: knownRequirements(labelSelector) } : {}),
    },
  };
}

const fieldOperators: Readonly<Record<string, FieldRequirement["operator"]>> = {
  In: "=",
  NotIn: "!=",
};

/**
 * The single-valued field requirements. Dropping the others is safe, because it only broadens the
 * request.
 */
const exactRequirements = ({
  rawSelector,
  requirements = [],
}: authz.FieldSelectorAttributes): readonly FieldRequirement[] =>
  requirements.length === 0
    ? fieldRequirements(rawSelector)
    : requirements.flatMap(({ key, operator: given, values = [] }) => {
        const operator = fieldOperators[given];
        return operator && values.length === 1 ? [{ field: key, operator, value: values[0]! }] : [];
      });

/** The label requirements whose operators this server knows. */
const knownRequirements = ({
  rawSelector,
  requirements = [],
}: authz.LabelSelectorAttributes): readonly Requirement[] =>
  requirements.length === 0
    ? labelRequirements(rawSelector)
    : requirements
        .filter(({ operator }) => operators.includes(operator))
        .map(({ key, operator, values = [] }) => ({
          key,
          operator: expressionOperators[operator]!,
          values,
        }));

const subject = (spec: authz.SubjectAccessReviewSpec): UserInfo => ({
  name: spec.user ?? "",
  groups: spec.groups ?? [],
  ...(spec.uid ? { uid: spec.uid } : {}),
  ...(spec.extra ? { extra: spec.extra } : {}),
});

const userInfo = (user: UserInfo): authn.UserInfo => ({
  ...(user.name ? { username: user.name } : {}),
  ...(user.uid ? { uid: user.uid } : {}),
  ...(user.groups.length > 0 ? { groups: [...user.groups] } : {}),
  ...(user.extra && Object.keys(user.extra).length > 0
    ? { extra: Object.fromEntries(Object.entries(user.extra).map(([k, v]) => [k, [...v]])) }
    : {}),
});

function isUnparsable(raw: string | undefined, parse: (text: string) => unknown): boolean {
  try {
    parse(raw ?? "");
    return false;
  } catch {
    return true;
  }
}

/**
 * Returns the evaluationError text for selectors that authorization ignored, or "" if there are
 * none.
 */
function ignoredSelectors({
  fieldSelector: fields,
  labelSelector: labels,
}: authz.ResourceAttributes = {}): string {
  const ignored = {
    fieldSelector:
      isUnparsable(fields?.rawSelector, parseFieldSelector) ||
      (fields?.requirements && exactRequirements(fields).length < fields.requirements.length),
    labelSelector:
      isUnparsable(labels?.rawSelector, parseLabelSelector) ||
      labels?.requirements?.some(({ operator }) => !operators.includes(operator)),
  };
  const isPartlyUsed: Record<string, boolean | undefined> = {
    fieldSelector: fields?.requirements && exactRequirements(fields).length > 0,
    labelSelector: labels?.requirements?.some(({ operator }) => operators.includes(operator)),
  };
  return Object.entries(ignored)
    .flatMap(([name, isIgnored]) =>
      isIgnored
        ? [
            `spec.resourceAttributes.${name} ${isPartlyUsed[name] ? "partially " : ""}ignored due to parse error`,
          ]
        : [],
    )
    .join("; ");
}

async function decide(
  { authorizer }: ReviewOptions,
  spec: authz.SubjectAccessReviewSpec,
  user: UserInfo,
): Promise<authz.SubjectAccessReviewStatus> {
  const { allowed, denied, reason, error } = await authorizer.authorize(attributes(spec, user));
  const evaluationError = [error, ignoredSelectors(spec.resourceAttributes)]
    .filter(Boolean)
    .join("; ");
  return {
    allowed,
    ...(denied ? { denied } : {}),
    ...(reason ? { reason } : {}),
    ...(evaluationError && { evaluationError }),
  };
}

const reviewKinds: readonly ReviewKind[] = [
  row("authorization.k8s.io/v1/SubjectAccessReview", (o) => (r) => {
    const errors = new Errors(o.gates);
    validateAccessReviewSpec(r.spec, errors, true);
    validateEmptyMetadata(r, errors);
    throwIfInvalid("SubjectAccessReview", errors);
    return decide(o, r.spec, subject(r.spec));
  }),
  row("authorization.k8s.io/v1/SelfSubjectAccessReview", (o) => (r, context) => {
    const errors = new Errors(o.gates);
    validateAccessReviewSpec(r.spec, errors, false);
    validateEmptyMetadata(r, errors);
    throwIfInvalid("SelfSubjectAccessReview", errors);
    return decide(o, r.spec, context.user);
  }),
  row("authorization.k8s.io/v1/LocalSubjectAccessReview", (o) => (r, _context, namespace) => {
    const { spec } = r;
    const errors = new Errors(o.gates);
    validateAccessReviewSpec(spec, errors, true);
    validateEmptyMetadata(r, errors, "namespace");
    if (spec.nonResourceAttributes)
      errors.invalid(
        "spec.nonResourceAttributes",
        spec.nonResourceAttributes,
        "disallowed on this kind of request",
      );
    const { namespace: specNamespace = "" } = spec.resourceAttributes ?? {};
    if (spec.resourceAttributes && specNamespace !== namespace)
      errors.invalid(
        "spec.resourceAttributes.namespace",
        specNamespace,
        "must match metadata.namespace",
      );
    throwIfInvalid("LocalSubjectAccessReview", errors);
    return decide(o, spec, subject(spec));
  }),
  row("authorization.k8s.io/v1/SelfSubjectRulesReview", ({ authorizer }) => (r, context) => {
    const namespace = r.spec.namespace;
    if (!namespace) throw badRequest("no namespace on request");
    return authorizer.rulesFor(context.user, namespace);
  }),
  row("authentication.k8s.io/v1/SelfSubjectReview", () => (_r, context) => ({
    userInfo: userInfo(context.user),
  })),
  row("authentication.k8s.io/v1/TokenReview", ({ authenticator }) => async (r) => {
    const { token, audiences = [] } = r.spec;
    if (!token) throw badRequest("token is required for TokenReview in authentication");
    const notes = new TokenNotes();
    const identity = await authenticator.review(token, audiences, notes);
    if (!identity)
      return { user: {}, error: aggregateMessages(["invalid bearer token", ...notes.problems]) };
    return {
      authenticated: true,
      user: userInfo(identity.user),
      ...(identity.audiences.length ? { audiences: [...identity.audiences] } : {}),
    };
  }),
];

/** The review resources. */
export const reviewResources = (options: ReviewOptions): VirtualResource[] =>
  reviewKinds.map(({ info, ...row }) => {
    const handler = row.createHandler(options);
    return {
      info,
      async create(context, target, given) {
        dedupeOwners({ object: given, context });
        const managedFields = managedFieldsOf(
          { info, gates: options.gates, context },
          undefined,
          given,
          "",
          timestamp(Date.now()),
        );
        dropDisabled(info.schema, options.gates, given);
        if (info.namespaced) given.metadata.namespace ||= target.namespace;
        if (managedFields) given.metadata.managedFields = managedFields;
        const object = await options.admit(info, context, given);
        const { metadata, spec = {}, ...rest } = object;
        const status = await handler({ ...object, spec }, context, target.namespace);
        const response = {
          ...rest,
          spec: object.spec,
          kind: info.kind,
          apiVersion: apiVersion(info),
          metadata,
          status,
        };
        if (info.kind === "SelfSubjectReview")
          response.metadata = { creationTimestamp: timestamp(Date.now()) };
        return new Entry("", 0, Object.freeze(response));
      },
    };
  });
