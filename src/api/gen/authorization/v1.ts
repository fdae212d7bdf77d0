// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";

export type ConditionsAwareDecisionType = "Deny" | "Allow" | "NoOpinion" | "ConditionsMap" | "Union";

/** Asks whether a user may do something. It is not stored. */
export interface SubjectAccessReview {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The question. */
  spec: SubjectAccessReviewSpec;
  /** The answer. */
  status?: SubjectAccessReviewStatus;
}

/** Asks whether the caller may do something, as kubectl auth can-i does. It is not stored. */
export interface SelfSubjectAccessReview {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The question. */
  spec: SelfSubjectAccessReviewSpec;
  /** The answer. */
  status?: SubjectAccessReviewStatus;
}

/** Asks whether a user may do something in one namespace. It is not stored. */
export interface LocalSubjectAccessReview {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The question. */
  spec: SubjectAccessReviewSpec;
  /** The answer. */
  status?: SubjectAccessReviewStatus;
}

/** A request for a resource. */
export interface ResourceAttributes {
  /** Empty for a cluster-scoped resource, or for all namespaces. */
  namespace?: string;
  /** Such as get, list or create; * asks about all. */
  verb?: string;
  /** The API group; * asks about all. */
  group?: string;
  /** The API version; * asks about all. */
  version?: string;
  /** The plural name; * asks about all. */
  resource?: string;
  /** Such as log or status. */
  subresource?: string;
  /** One object's name; empty asks about all. */
  name?: string;
  /** Limits the request by fields. */
  fieldSelector?: FieldSelectorAttributes;
  /** Limits the request by labels. */
  labelSelector?: LabelSelectorAttributes;
}

/** The selector of a request. Set only one of the fields. */
export interface LabelSelectorAttributes {
  /** The selector as in a URL's query. */
  rawSelector?: string;
  /** The parsed selector. Webhooks get this form. */
  requirements?: metaV1.LabelSelectorRequirement[];
}

/** The selector of a request. Set only one of the fields. */
export interface FieldSelectorAttributes {
  /** The selector as in a URL's query. */
  rawSelector?: string;
  /** The parsed selector. Webhooks get this form. */
  requirements?: metaV1.FieldSelectorRequirement[];
}

/** A request for a path that is not a resource. */
export interface NonResourceAttributes {
  /** Such as /healthz. */
  path?: string;
  /** The HTTP method in lowercase. */
  verb?: string;
}

/** A user and a request. Set either resourceAttributes or nonResourceAttributes. */
export interface SubjectAccessReviewSpec {
  /** A request for a resource. */
  resourceAttributes?: ResourceAttributes;
  /** A request for another path. */
  nonResourceAttributes?: NonResourceAttributes;
  /** The user's name. Groups are not looked up from it. */
  user?: string;
  /** The user's groups. */
  groups?: string[];
  /** The user's further attributes. */
  extra?: Record<string, string[]>;
  /** The user's UID. */
  uid?: string;
  /** The kinds of decision that the client can handle. Needs the feature gate ConditionalAuthorization (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  authorizationOptions?: AuthorizationOptions;
}

/** A list of strings. */
export type ExtraValue = string[];

/** A request. Set exactly one of the fields. */
export interface SelfSubjectAccessReviewSpec {
  /** A request for a resource. */
  resourceAttributes?: ResourceAttributes;
  /** A request for another path. */
  nonResourceAttributes?: NonResourceAttributes;
  /** The kinds of decision that the client can handle. Needs the feature gate ConditionalAuthorization (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  authorizationOptions?: AuthorizationOptions;
}

/** The authorizers' decision. */
export interface SubjectAccessReviewStatus {
  /** Whether the request would be allowed. */
  allowed: boolean;
  /** Whether an authorizer explicitly denied it. If both are false, none had an opinion. */
  denied?: boolean;
  /** Why, such as the binding that allows it. */
  reason?: string;
  /** An error that occurred while deciding. The decision may still be valid. */
  evaluationError?: string;
  /** A decision that depends on the object. It takes the place of allowed and denied. Needs the feature gate ConditionalAuthorization (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  conditionalDecision?: ConditionsAwareDecision;
}

/** Lists what the caller may do in a namespace, for display. Use a SubjectAccessReview to make decisions. */
export interface SelfSubjectRulesReview {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The question. */
  spec: SelfSubjectRulesReviewSpec;
  /** The answer. */
  status?: SubjectRulesReviewStatus;
}

/** Where to list permissions. */
export interface SelfSubjectRulesReviewSpec {
  /** The namespace. */
  namespace?: string;
}

/** The caller's permissions. */
export interface SubjectRulesReviewStatus {
  /** Permissions on resources, in no order and possibly repeated. */
  resourceRules: ResourceRule[] | null;
  /** Permissions on other paths. */
  nonResourceRules: NonResourceRule[] | null;
  /** True if an authorizer, such as a webhook, cannot list its rules. */
  incomplete: boolean;
  /** An error that may have left rules out. */
  evaluationError?: string;
}

/** Permissions on resources. */
export interface ResourceRule {
  /** Allowed verbs; * is all. */
  verbs: string[];
  /** API groups; * is all. */
  apiGroups?: string[];
  /** Resources; * is all. */
  resources?: string[];
  /** Object names; empty is all. */
  resourceNames?: string[];
}

/** Permissions on paths that are not resources. */
export interface NonResourceRule {
  /** Allowed HTTP methods in lowercase; * is all. */
  verbs: string[];
  /** Paths; a final * matches any rest. */
  nonResourceURLs?: string[];
}

/** What a client of an access review can handle. */
export interface AuthorizationOptions {
  /** The types of decision that the response may have. Allowed values: Allow, ConditionsMap, Deny, NoOpinion, Union. */
  handledDecisionTypes: ConditionsAwareDecisionType[];
}

/** An authorizer's decision, which may have conditions. */
export interface ConditionsAwareDecision {
  /** Which of the other fields is set. Allowed values: Allow, ConditionsMap, Deny, NoOpinion, Union. */
  type: ConditionsAwareDecisionType;
  /** The request is denied. */
  deny?: UnconditionalDecision;
  /** The next authorizer decides. */
  noOpinion?: UnconditionalDecision;
  /** The request is allowed. */
  allow?: UnconditionalDecision;
  /** The decision depends on conditions. */
  conditionsMap?: ConditionsMap;
  /** The decisions of several authorizers, in order. */
  union?: NamedConditionsAwareDecision[];
}

/** A decision without conditions. */
export interface UnconditionalDecision {
  /** Why it was made. */
  reason?: string;
  /** An error that occurred during the check. */
  evaluationError?: string;
}

/** The conditions of a decision, by their effect. */
export interface ConditionsMap {
  /** If one is true, the request is denied. */
  denyConditions?: Condition[];
  /** If one is true, the next authorizer decides. */
  noOpinionConditions?: Condition[];
  /** If one is true and none of the others is, the request is allowed. */
  allowConditions?: Condition[];
}

/** A test of a request that can only be made during admission. */
export interface Condition {
  /** Unique among the conditions of the decision. */
  id: string;
  /** The test, in the form that type names. */
  condition?: string;
  /** The form of the test, as a label key. */
  type?: string;
  /** An explanation for people. */
  description?: string;
}

/** The decision of one authorizer among several. */
export interface NamedConditionsAwareDecision {
  /** Who made it. */
  authorizerName: string;
  /** What it is. */
  decision: ConditionsAwareDecision;
}
