// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";

export type FlowDistinguisherMethodType = "ByUser" | "ByNamespace" | (string & {});

export type SubjectKind = "User" | "Group" | "ServiceAccount" | (string & {});

export type PriorityLevelEnablement = "Exempt" | "Limited" | (string & {});

export type LimitResponseType = "Queue" | "Reject" | (string & {});

export type ConditionStatus = "True" | "False" | "Unknown" | (string & {});

/** Assigns API requests to a priority level, and divides them into flows that are queued fairly. */
export interface FlowSchema {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: FlowSchemaSpec;
  /** The observed state, written by the system. */
  status?: FlowSchemaStatus;
}

/** A list of FlowSchema objects. */
export interface FlowSchemaList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: FlowSchema[];
}

/** Which requests match, and where they go. */
export interface FlowSchemaSpec {
  /** The priority level of matching requests. */
  priorityLevelConfiguration: PriorityLevelConfigurationReference;
  /** Of the schemas that match, the lowest value wins. From 2 to 10000; 1 is reserved for the schema named exempt. Defaults to 1000. */
  matchingPrecedence?: number;
  /** How requests are divided into flows. By default, all are one flow. */
  distinguisherMethod?: FlowDistinguisherMethod;
  /** A request must match one of these. */
  rules?: PolicyRulesWithSubjects[];
}

/** How requests are divided into flows. */
export interface FlowDistinguisherMethod {
  /** ByUser or ByNamespace. */
  type: FlowDistinguisherMethodType;
}

/** Names a priority level. */
export interface PriorityLevelConfigurationReference {
  /** The name of a PriorityLevelConfiguration. */
  name: string;
}

/** Matches requests that come from one of the subjects and match one of the rules. */
export interface PolicyRulesWithSubjects {
  /** Who makes the request. */
  subjects: Subject[];
  /** For requests to resources. */
  resourceRules?: ResourcePolicyRule[];
  /** For requests to other paths. */
  nonResourceRules?: NonResourcePolicyRule[];
}

/** Who makes a request. */
export interface Subject {
  /** User, Group or ServiceAccount: which of the other fields is set. */
  kind: SubjectKind;
  /** Matches by user name. */
  user?: UserSubject;
  /** Matches by group. */
  group?: GroupSubject;
  /** Matches a ServiceAccount. */
  serviceAccount?: ServiceAccountSubject;
}

/** A user. */
export interface UserSubject {
  /** The user's name; * matches all. */
  name: string;
}

/** A group. */
export interface GroupSubject {
  /** The group's name; * matches all. */
  name: string;
}

/** A ServiceAccount. */
export interface ServiceAccountSubject {
  /** Its namespace. */
  namespace: string;
  /** Its name; * matches all in the namespace. */
  name: string;
}

/** Matches requests to resources. */
export interface ResourcePolicyRule {
  /** Verbs; a single * matches all. */
  verbs: string[];
  /** API groups; a single * matches all. */
  apiGroups: string[];
  /** Resources such as pods or nodes/status; a single * matches all. */
  resources: string[];
  /** Whether requests without a namespace match. */
  clusterScope?: boolean;
  /** Namespaces; * matches any, but not requests without one. */
  namespaces?: string[];
}

/** Matches requests to paths that are not resources. */
export interface NonResourcePolicyRule {
  /** HTTP methods in lowercase; a single * matches all. */
  verbs: string[];
  /** Paths such as /healthz or /healthz/*; a single * matches all. */
  nonResourceURLs: string[];
}

/** The observed state of a FlowSchema. */
export interface FlowSchemaStatus {
  /** Aspects of the current state, one for each type. */
  conditions?: FlowSchemaCondition[];
}

/** One aspect of a FlowSchema's state. */
export interface FlowSchemaCondition {
  /** Dangling, which is true if its priority level does not exist. */
  type?: string;
  /** True, False or Unknown. */
  status?: ConditionStatus;
  /** When the status last changed. */
  lastTransitionTime?: string;
  /** Why it has this status, as one CamelCase word. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
}

/** A share of the API server's concurrency, with its queues. */
export interface PriorityLevelConfiguration {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: PriorityLevelConfigurationSpec;
  /** The observed state, written by the system. */
  status?: PriorityLevelConfigurationStatus;
}

/** A list of PriorityLevelConfiguration objects. */
export interface PriorityLevelConfigurationList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: PriorityLevelConfiguration[];
}

/** The limits of a priority level. */
export interface PriorityLevelConfigurationSpec {
  /** Limited, or Exempt for requests that never wait. */
  type: PriorityLevelEnablement;
  /** Required for Limited. */
  limited?: LimitedPriorityLevelConfiguration;
  /** Options for Exempt. */
  exempt?: ExemptPriorityLevelConfiguration;
}

/** How many requests of a level run at once, and what happens to the rest. */
export interface LimitedPriorityLevelConfiguration {
  /** The level's weight when the server's seats are divided among all levels. Defaults to 30. */
  nominalConcurrencyShares?: number;
  /** What happens to requests that find no free seat. */
  limitResponse?: LimitResponse;
  /** The percentage of its seats that other levels may borrow. Defaults to 0. */
  lendablePercent?: number;
  /** How many seats it may borrow, as a percentage of its own. No limit by default. */
  borrowingLimitPercent?: number;
}

/** The seats that are set aside for exempt requests. */
export interface ExemptPriorityLevelConfiguration {
  /** The level's weight when seats are divided, which reduces those of the others. Defaults to 0. */
  nominalConcurrencyShares?: number;
  /** The percentage of its seats that other levels may borrow. Defaults to 0. */
  lendablePercent?: number;
}

/** What happens to requests that find no free seat. */
export interface LimitResponse {
  /** Queue, or Reject with status 429. */
  type: LimitResponseType;
  /** Options for Queue. */
  queuing?: QueuingConfiguration;
}

/** The queues of a priority level. */
export interface QueuingConfiguration {
  /** The number of queues. Defaults to 64. */
  queues?: number;
  /** How many queues each flow may use, of which a request joins the shortest. Defaults to 8. */
  handSize?: number;
  /** Requests that may wait in one queue. Defaults to 50. */
  queueLengthLimit?: number;
}

/** The observed state of a priority level. */
export interface PriorityLevelConfigurationStatus {
  /** Aspects of the current state, one for each type. */
  conditions?: PriorityLevelConfigurationCondition[];
}

/** One aspect of a priority level's state. */
export interface PriorityLevelConfigurationCondition {
  /** The condition's name, in CamelCase. */
  type?: string;
  /** True, False or Unknown. */
  status?: ConditionStatus;
  /** When the status last changed. */
  lastTransitionTime?: string;
  /** Why it has this status, as one CamelCase word. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
}
