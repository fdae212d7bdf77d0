// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";

export type ScopeType = "Cluster" | "Namespaced" | "*";

export type FailurePolicyType = "Ignore" | "Fail";

export type ParameterNotFoundActionType = "Allow" | "Deny" | (string & {});

export type MatchPolicyType = "Exact" | "Equivalent";

export type SideEffectClass = "Unknown" | "None" | "Some" | "NoneOnDryRun";

export type ValidationAction = "Deny" | "Warn" | "Audit";

export type ReinvocationPolicyType = "Never" | "IfNeeded";

export type OperationType = "*" | "CREATE" | "UPDATE" | "DELETE" | "CONNECT";

export type PatchType = "ApplyConfiguration" | "JSONPatch";

/** Selects resources by group, version and name. */
export interface Rule {
  /** API groups; "" is the core group, and a single * matches all. */
  apiGroups?: string[];
  /** API versions; a single * matches all. */
  apiVersions?: string[];
  /** Resources such as pods or pods/log. * matches all resources, pods/* all subresources of pods, and *\/* everything. */
  resources?: string[];
  /** Whether the rule matches cluster-scoped resources, namespaced ones, or both (*). Allowed values: *, Cluster, Namespaced. Defaults to "*". */
  scope?: ScopeType;
}

/** CEL rules that accept or reject writes without a webhook. It takes effect through a ValidatingAdmissionPolicyBinding. */
export interface ValidatingAdmissionPolicy {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: ValidatingAdmissionPolicySpec;
  /** The observed state, written by the system. */
  status?: ValidatingAdmissionPolicyStatus;
}

/** The result of checking a policy's expressions. */
export interface ValidatingAdmissionPolicyStatus {
  /** The metadata.generation that this status is based on. */
  observedGeneration?: number;
  /** Set once the expressions have been type-checked. */
  typeChecking?: TypeChecking;
  /** Aspects of the current state, one for each type. */
  conditions?: metaV1.Condition[];
}

/** The result of type-checking a policy against the kinds that it matches. */
export interface TypeChecking {
  /** One entry for each expression with a problem. */
  expressionWarnings?: ExpressionWarning[];
}

/** A type error in an expression. */
export interface ExpressionWarning {
  /** The path of the expression, such as spec.validations[0].expression. */
  fieldRef: string;
  /** The type checker's message. */
  warning: string;
}

/** A list of ValidatingAdmissionPolicy objects. */
export interface ValidatingAdmissionPolicyList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ValidatingAdmissionPolicy[];
}

/** What a policy applies to, and its rules. */
export interface ValidatingAdmissionPolicySpec {
  /** The kind of object that expressions see as params. Without it, params is null. */
  paramKind?: ParamKind;
  /** The requests that the policy can apply to. Bindings narrow this further. Required, with at least one entry in resourceRules. */
  matchConstraints?: MatchResources;
  /** Expressions that must all be true. Required unless there are auditAnnotations. */
  validations?: Validation[];
  /** What an error in an expression or in the configuration means: Fail counts it as a violation, Ignore skips it. Allowed values: Fail, Ignore. Defaults to "Fail". */
  failurePolicy?: FailurePolicyType;
  /** Expressions whose results are added to the audit event. */
  auditAnnotations?: AuditAnnotation[];
  /** Up to 64 expressions; the policy is skipped if one is false. */
  matchConditions?: MatchCondition[];
  /** Named expressions that others use as variables.NAME. Each may use the ones before it. */
  variables?: Variable[];
}

/** The kind of a policy's parameter objects. */
export interface ParamKind {
  /** The group and version, such as example.com/v1. */
  apiVersion?: string;
  /** The kind, such as ConfigMap. */
  kind?: string;
}

/** One rule of a policy. */
export interface Validation {
  /** CEL that must be true. It can use object, oldObject, request, params, namespaceObject, variables and authorizer. */
  expression: string;
  /** One line that the client gets if the rule fails. By default, it quotes the expression. */
  message?: string;
  /** The reason in the response: Invalid (the default), Forbidden or RequestEntityTooLarge. */
  reason?: metaV1.StatusReason;
  /** CEL that builds the message. If it fails or gives no single line, message is used. */
  messageExpression?: string;
}

/** A named expression, evaluated when it is first used. */
export interface Variable {
  /** A CEL identifier, unique in the policy. */
  name: string;
  /** CEL that gives the value. */
  expression: string;
}

/** An annotation that a policy adds to audit events. */
export interface AuditAnnotation {
  /** The key, which gets the policy's name and a slash in front. */
  key: string;
  /** CEL that gives a string. Null or an empty string adds nothing. */
  valueExpression: string;
}

/** Puts a ValidatingAdmissionPolicy into effect for some resources, with parameters. */
export interface ValidatingAdmissionPolicyBinding {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: ValidatingAdmissionPolicyBindingSpec;
}

/** A list of ValidatingAdmissionPolicyBinding objects. */
export interface ValidatingAdmissionPolicyBindingList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ValidatingAdmissionPolicyBinding[];
}

/** The policy, its parameters and how it is enforced. */
export interface ValidatingAdmissionPolicyBindingSpec {
  /** The policy's name. The binding does nothing while there is no such policy. */
  policyName?: string;
  /** The parameter objects, if the policy has a paramKind. */
  paramRef?: ParamRef;
  /** Narrows the policy's matchConstraints. By default, everything that they match. */
  matchResources?: MatchResources;
  /** What a violation causes: Deny, Warn or Audit. Deny and Warn exclude each other. At least one is required. Allowed values: Audit, Deny, Warn. */
  validationActions?: ValidationAction[];
}

/** Finds a policy's parameter objects. */
export interface ParamRef {
  /** The name of one object. Set either this or selector. */
  name?: string;
  /** Where to look. By default, namespaced parameters come from the request's namespace. */
  namespace?: string;
  /** Selects objects by label. The policy is evaluated once for each. */
  selector?: metaV1.LabelSelector;
  /** If nothing is found: Allow skips the policy, and Deny applies its failurePolicy. */
  parameterNotFoundAction?: ParameterNotFoundActionType;
}

/** Selects requests. All of the parts must match. */
export interface MatchResources {
  /** Selects by the labels of the object's namespace. An empty selector matches all. Defaults to {}. */
  namespaceSelector?: metaV1.LabelSelector;
  /** Selects by the labels of the new or the old object. An empty selector matches all. Defaults to {}. */
  objectSelector?: metaV1.LabelSelector;
  /** A request must match one of these. */
  resourceRules?: NamedRuleWithOperations[];
  /** A request that matches one of these is left out, whatever resourceRules says. */
  excludeResourceRules?: NamedRuleWithOperations[];
  /** Equivalent also matches the same resource in another version or group; Exact does not. Allowed values: Equivalent, Exact. Defaults to "Equivalent". */
  matchPolicy?: MatchPolicyType;
}

/** Selects operations on resources, optionally by object name. */
export interface NamedRuleWithOperations extends RuleWithOperations {
  /** Object names; empty matches all. */
  resourceNames?: string[];
}

/** Webhooks that can reject writes. They see the object after all mutations. */
export interface ValidatingWebhookConfiguration {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The webhooks, which are called in parallel. */
  webhooks?: ValidatingWebhook[];
}

/** A list of ValidatingWebhookConfiguration objects. */
export interface ValidatingWebhookConfigurationList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ValidatingWebhookConfiguration[];
}

/** Webhooks that can change or reject objects before they are validated. */
export interface MutatingWebhookConfiguration {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The webhooks, which are called one after the other. */
  webhooks?: MutatingWebhook[];
}

/** A list of MutatingWebhookConfiguration objects. */
export interface MutatingWebhookConfigurationList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: MutatingWebhookConfiguration[];
}

/** A webhook that accepts or rejects requests. */
export interface ValidatingWebhook {
  /** A domain name with at least three parts, such as policy.example.com. */
  name: string;
  /** How to reach the webhook. */
  clientConfig: WebhookClientConfig;
  /** The webhook is called for requests that match one of these. */
  rules?: RuleWithOperations[];
  /** What a failed call means: Fail rejects the request, Ignore lets it go on. Allowed values: Fail, Ignore. Defaults to "Fail". */
  failurePolicy?: FailurePolicyType;
  /** Equivalent also matches the same resource in another version or group, converted for the webhook; Exact does not. Allowed values: Equivalent, Exact. Defaults to "Equivalent". */
  matchPolicy?: MatchPolicyType;
  /** Selects by the labels of the object's namespace. An empty selector matches all. Defaults to {}. */
  namespaceSelector?: metaV1.LabelSelector;
  /** Selects by the labels of the new or the old object. An empty selector matches all. Defaults to {}. */
  objectSelector?: metaV1.LabelSelector;
  /** Whether a call changes anything besides the request. Allowed values: None, or NoneOnDryRun if it does, but not for dry runs. */
  sideEffects: SideEffectClass;
  /** The seconds to wait for the webhook, from 1 to 30. After that, failurePolicy applies. Defaults to 10. */
  timeoutSeconds?: number;
  /** The AdmissionReview versions that the webhook accepts, preferred first, such as v1. */
  admissionReviewVersions: string[];
  /** Up to 64 CEL expressions; the webhook is skipped if one is false. */
  matchConditions?: MatchCondition[];
}

/** A webhook that can change objects. */
export interface MutatingWebhook {
  /** A domain name with at least three parts, such as policy.example.com. */
  name: string;
  /** How to reach the webhook. */
  clientConfig: WebhookClientConfig;
  /** The webhook is called for requests that match one of these. */
  rules?: RuleWithOperations[];
  /** What a failed call means: Fail rejects the request, Ignore lets it go on. Allowed values: Fail, Ignore. Defaults to "Fail". */
  failurePolicy?: FailurePolicyType;
  /** Equivalent also matches the same resource in another version or group, converted for the webhook; Exact does not. Allowed values: Equivalent, Exact. Defaults to "Equivalent". */
  matchPolicy?: MatchPolicyType;
  /** Selects by the labels of the object's namespace. An empty selector matches all. Defaults to {}. */
  namespaceSelector?: metaV1.LabelSelector;
  /** Selects by the labels of the new or the old object. An empty selector matches all. Defaults to {}. */
  objectSelector?: metaV1.LabelSelector;
  /** Whether a call changes anything besides the request. Allowed values: None, or NoneOnDryRun if it does, but not for dry runs. */
  sideEffects: SideEffectClass;
  /** The seconds to wait for the webhook, from 1 to 30. After that, failurePolicy applies. Defaults to 10. */
  timeoutSeconds?: number;
  /** The AdmissionReview versions that the webhook accepts, preferred first, such as v1. */
  admissionReviewVersions: string[];
  /** IfNeeded calls the webhook once more if a later step changed the object; Never does not. Allowed values: IfNeeded, Never. Defaults to "Never". */
  reinvocationPolicy?: ReinvocationPolicyType;
  /** Up to 64 CEL expressions; the webhook is skipped if one is false. */
  matchConditions?: MatchCondition[];
}

/** Selects operations on resources. */
export interface RuleWithOperations extends Rule {
  /** CREATE, UPDATE, DELETE or CONNECT; a single * matches all. Allowed values: *, CONNECT, CREATE, DELETE, UPDATE. */
  operations?: OperationType[];
}

/** How the API server reaches a webhook. Set either url or service. */
export interface WebhookClientConfig {
  /** An https URL without user, query or fragment. */
  url?: string;
  /** A Service in the cluster. */
  service?: ServiceReference;
  /** PEM certificates that verify the webhook's serving certificate. By default, the system's CAs. */
  caBundle?: string;
}

/** A port of a Service. */
export interface ServiceReference {
  /** The Service's namespace. */
  namespace: string;
  /** The Service's name. */
  name: string;
  /** The URL path of requests. */
  path?: string;
  /** The Service's port. Defaults to 443. */
  port?: number;
}

/** A CEL filter for requests. */
export interface MatchCondition {
  /** Identifies the condition in messages; unique in its list. */
  name: string;
  /** CEL that gives a boolean. It can use object, oldObject, request and authorizer. */
  expression: string;
}

/** CEL rules that change objects without a webhook. It takes effect through a MutatingAdmissionPolicyBinding. */
export interface MutatingAdmissionPolicy {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: MutatingAdmissionPolicySpec;
}

/** A list of MutatingAdmissionPolicy objects. */
export interface MutatingAdmissionPolicyList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: MutatingAdmissionPolicy[];
}

/** What a policy applies to, and its changes. */
export interface MutatingAdmissionPolicySpec {
  /** The kind of object that expressions see as params. Without it, params is null. */
  paramKind?: ParamKind;
  /** The requests that the policy can apply to. Bindings narrow this further. Required, with at least one entry in resourceRules. */
  matchConstraints?: MatchResources;
  /** Named expressions that others use as variables.NAME. Each may use the ones before it. */
  variables?: Variable[];
  /** The changes, applied in order. */
  mutations?: Mutation[];
  /** What an error in an expression or in the configuration means: Fail rejects the request, Ignore skips the policy. Allowed values: Fail, Ignore. Defaults to "Fail". */
  failurePolicy?: FailurePolicyType;
  /** Up to 64 expressions; the policy is skipped if one is false. */
  matchConditions?: MatchCondition[];
  /** IfNeeded runs the policy once more if a later step changed the object; Never does not. Allowed values: IfNeeded, Never. */
  reinvocationPolicy?: ReinvocationPolicyType;
}

/** One change to an object. */
export interface Mutation {
  /** ApplyConfiguration or JSONPatch: which of the other fields is set. Allowed values: ApplyConfiguration, JSONPatch. */
  patchType: PatchType;
  /** A partial object to merge in. */
  applyConfiguration?: ApplyConfiguration;
  /** JSON Patch operations. */
  jsonPatch?: JSONPatch;
}

/** A change that is merged as by server-side apply. */
export interface ApplyConfiguration {
  /** CEL that builds the partial object, such as Object{spec: Object.spec{replicas: 2}}. */
  expression?: string;
}

/** A change in the form of RFC 6902. */
export interface JSONPatch {
  /** CEL that builds a list such as [JSONPatch{op: "add", path: "/spec/replicas", value: 2}]. */
  expression?: string;
}

/** Puts a MutatingAdmissionPolicy into effect for some resources, with parameters. */
export interface MutatingAdmissionPolicyBinding {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: MutatingAdmissionPolicyBindingSpec;
}

/** A list of MutatingAdmissionPolicyBinding objects. */
export interface MutatingAdmissionPolicyBindingList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: MutatingAdmissionPolicyBinding[];
}

/** The policy and its parameters. */
export interface MutatingAdmissionPolicyBindingSpec {
  /** The policy's name. The binding does nothing while there is no such policy. */
  policyName?: string;
  /** The parameter objects, if the policy has a paramKind. */
  paramRef?: ParamRef;
  /** Narrows the policy's matchConstraints. By default, everything that they match. */
  matchResources?: MatchResources;
}
